#include "agent/consul/consul_listeners.h"

#include "agent/config/addresses/addresses.h"
#include "agent/consul/consul_sink.h"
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
    const std::optional<ConsulRegistrar::Options>& node,
    const std::optional<OwnerRule>& owners
) {
    const std::lock_guard lock(mutex_);
    NL_TRY(settings_, consul_api_settings(config));
    const bool is_local = is_on_this_machine(settings_.http);
    if (!settings_.http.empty() && node) {
        registrar_ = ConsulRegistrar::open(pump_, *node);
    }
    http_options_.addresses = {settings_.http};
    http_options_.tls = is_local ? std::nullopt : tls;
    http_options_.bind_timeout = kPortBindTimeout;
    // Prometheus opens a connection per service, so only an explicit limit applies.
    const std::int64_t limit =
        config.limits ? config.limits->http_max_conns_per_client.value_or(0) : 0;
    http_options_.limits.connections_per_client_max =
        static_cast<std::size_t>(std::max<std::int64_t>(limit, 0));
    if (owners) {
        http_options_.is_known_client = std::bind_front(&OwnerRule::serves, *owners);
    }
    guard_.loopback_only = is_local;
    guard_.names = std::move(names);
    guard_.acl_enabled = has_acls(config);
    NL_TRY_VOID(open_missing());
    // A retry must not block its caller.
    http_options_.bind_timeout = {};
    for (const model::NodeProblem& problem : problems_) {
        io::log_error("consul", "{}", problem.message);
    }
    return {};
}

bool ConsulListeners::retry() {
    const std::lock_guard lock(mutex_);
    const std::size_t missing = problems_.size();
    return missing > 0 && open_missing() && problems_.size() < missing;
}

std::vector<model::NodeProblem> ConsulListeners::problems() const {
    const std::lock_guard lock(mutex_);
    return problems_;
}

Result<void> ConsulListeners::open_missing() {
    std::vector<model::NodeProblem> problems;
    for (const auto& [key, opened] :
         {std::pair("http", open_http()), std::pair("dns", open_dns())}) {
        if (opened) {
            continue;
        }
        const Error& error = opened.error();
        if (error.code == ErrorCode::InvalidArgument) {
            return fail(error.code, "consul_api.{}: {}", key, error.message);
        }
        problems.push_back(
            {fmt::format("consul-{}-listener", key),
             fmt::format(
                 "The listener consul_api.{} is not open: {}. If Consul still runs here, stop it, "
                 "or choose another port. The agent tries again every second.",
                 key,
                 error.message
             ),
             "sudo ss -ltunp",
             true}
        );
    }
    problems_ = std::move(problems);
    return {};
}

Result<void> ConsulListeners::open_dns() {
    if (!dns_ && !settings_.dns.empty()) {
        NL_TRY(dns_, ConsulDns::open(pump_, settings_.dns, settings_.dns_token));
        io::log_info("consul", "serving DNS for .consul on {}", dns_->address());
    }
    return {};
}

Result<void> ConsulListeners::open_http() {
    if (http_ || settings_.http.empty()) {
        return {};
    }
    const ApiPump::Answer answer = [&pump = pump_,
                                    registrar = std::weak_ptr(registrar_),
                                    guard = guard_](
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
            http_options_,
            [this, answer](api::Request request, std::shared_ptr<io::http::Responder> responder) {
                auto sink = std::make_shared<ConsulSink>(
                    std::move(responder), request.param("stale").has_value()
                );
                remove_server_headers(request);
                auto refused = refuse_stranger(request);
                if (!refused) {
                    refused =
                        api::consul::translate_request(request, *pump_.backend().context().agent);
                }
                if (refused) {
                    sink->respond(std::move(*refused));
                } else if (audit_) {
                    audit_->serve(std::move(request), std::move(sink), answer);
                } else {
                    answer(std::move(request), std::move(sink));
                }
            }
        )
    );
    io::log_info("consul", "serving the Consul HTTP API on {}", http_->addresses().front());
    return {};
}

Result<void> ConsulListeners::reload_tls(const io::http::TlsOptions& tls) {
    const std::lock_guard lock(mutex_);
    if (http_options_.tls) {
        NL_TRY_VOID(http_ ? http_->reload_tls(tls) : Result<void>());
        http_options_.tls = tls;
    }
    return {};
}

StringMap ConsulListeners::addresses() const {
    const std::lock_guard lock(mutex_);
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
