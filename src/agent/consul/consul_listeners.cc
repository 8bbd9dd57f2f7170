#include "agent/consul/consul_listeners.h"

#include "agent/config/addresses/addresses.h"
#include "agent/config/features/consul_api_settings.h"
#include "agent/consul/consul_sink.h"
#include "agent/http/http_guard.h"
#include "agent/http/server_headers.h"
#include "api/consul/consul.h"
#include "io/log.h"
#include "io/turns.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

bool is_on_this_machine(const std::string& address) {
    return address.starts_with("127.") || address.starts_with("[::1]");
}

bool has_acls(const Config& config) {
    return config.acl && config.acl->enabled.value_or(false);
}

}  // namespace

ConsulListeners::~ConsulListeners() {
    constexpr Duration kGrace = milliseconds(200);
    if (http_) {
        http_->stop(kGrace);
    }
}

Result<void> ConsulListeners::open(
    const Config& config,
    const std::optional<io::http::TlsOptions>& tls,
    std::vector<std::string> names,
    const std::optional<ConsulRegistrar::Options>& node
) {
    NL_TRY(const ConsulApiSettings settings, consul_api_settings(config));
    const auto named = [](std::string_view key, const Error& error) {
        return fail(
            error.code,
            "consul_api.{}: {}; if Consul still runs here, stop it or choose another port",
            key,
            error.message
        );
    };
    if (!settings.http.empty()) {
        if (node) {
            registrar_ = ConsulRegistrar::open(pump_, *node);
        }
        io::http::ServerOptions options;
        options.addresses = {settings.http};
        uses_tls_ = tls && !is_on_this_machine(settings.http);
        options.tls = uses_tls_ ? tls : std::nullopt;
        if (const auto opened = open_http(config, std::move(options), std::move(names)); !opened) {
            return named("http", opened.error());
        }
        io::log_info("consul", "serving the Consul HTTP API on {}", http_->addresses().front());
        if (!is_on_this_machine(settings.http) && !has_acls(config)) {
            io::log_warn(
                "consul",
                "ACLs are disabled: anyone who can reach {} can read and write all keys and "
                "register services",
                settings.http
            );
        }
    }
    if (!settings.dns.empty()) {
        auto opened = ConsulDns::open(pump_, settings.dns, settings.dns_token);
        if (!opened) {
            return named("dns", opened.error());
        }
        dns_ = std::move(*opened);
        io::log_info("consul", "serving DNS for .consul on {}", dns_->address());
    }
    return {};
}

Result<void> ConsulListeners::open_http(
    const Config& config, io::http::ServerOptions options, std::vector<std::string> names
) {
    options.bind_timeout = kPortBindTimeout;
    // Prometheus opens a connection per service, so only an explicit limit applies.
    const std::int64_t limit =
        config.limits ? config.limits->http_max_conns_per_client.value_or(0) : 0;
    options.limits.connections_per_client_max =
        static_cast<std::size_t>(std::max<std::int64_t>(limit, 0));
    HttpGuard guard;
    guard.loopback_only = is_on_this_machine(options.addresses.front());
    guard.names = std::move(names);
    guard.acl_enabled = has_acls(config);
    const ApiPump::Answer answer = [&pump = pump_, registrar = std::weak_ptr(registrar_), guard](
                                       api::Request request, std::shared_ptr<ResponseSink> sink
                                   ) {
        if (auto refused = refuse_foreign(request, guard)) {
            sink->respond(std::move(*refused));
        } else if (const auto own = ConsulRegistrar::takes(request) ? registrar.lock() : nullptr) {
            own->serve(std::move(request), std::move(sink));
        } else {
            pump.serve(std::move(request), std::move(sink));
        }
    };
    const io::ShortTurns turns;
    NL_TRY(
        http_,
        io::http::HttpServer::start(
            std::move(options),
            [this, answer](api::Request request, std::shared_ptr<io::http::Responder> responder) {
                auto sink = std::make_shared<ConsulSink>(
                    std::move(responder), request.param("stale").has_value()
                );
                remove_server_headers(request);
                if (auto refused =
                        api::consul::translate_request(request, *pump_.backend().context().agent)) {
                    sink->respond(std::move(*refused));
                } else if (audit_) {
                    audit_->serve(std::move(request), std::move(sink), answer);
                } else {
                    answer(std::move(request), std::move(sink));
                }
            }
        )
    );
    return {};
}

Result<void> ConsulListeners::reload_tls(const io::http::TlsOptions& tls) {
    return uses_tls_ ? http_->reload_tls(tls) : Result<void>();
}

StringMap ConsulListeners::addresses() const {
    StringMap out;
    if (http_) {
        out["consul_http"] = http_->addresses().front();
    }
    if (dns_) {
        out["consul_dns"] = dns_->address();
    }
    return out;
}

}  // namespace nl::agent
