#include "agent/http_listeners.h"

#include "agent/config/addresses/addresses.h"
#include "agent/consul/consul_sink.h"
#include "agent/http/http_guard.h"
#include "agent/http/http_sink.h"
#include "agent/http/server_headers.h"
#include "agent/http/snapshot_relay.h"
#include "agent/http/traced_request.h"
#include "agent/images/registry_frontend.h"
#include "agent/member_browsers.h"
#include "agent/member_socket.h"
#include "api/handling/access.h"
#include "api/task_api.h"
#include "io/entropy.h"
#include "io/log.h"
#include "io/turns.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

constexpr std::size_t kConnectionsPerClient = 100;
/// The grace period for in-flight responses at shutdown.
constexpr Duration kResponseGracePeriod = milliseconds(200);

/// The task socket serves these routes of Consul too, because the API has none with their paths.
bool is_consul_key_or_session(std::string_view path) {
    return path.starts_with("/v1/kv/") || path.starts_with("/v1/session/") || path == "/v1/txn";
}

}  // namespace

Result<void> HttpListeners::open(
    const Config& c,
    std::vector<std::string> addresses,
    std::optional<io::http::TlsOptions> tls,
    std::vector<std::string> names
) {
    io::http::ServerOptions o;
    o.addresses = std::move(addresses);
    o.tls = std::move(tls);
    o.bind_timeout = kPortBindTimeout;
    if (c.limits && c.limits->https_handshake_timeout) {
        if (const auto given = parse_duration(*c.limits->https_handshake_timeout);
            given && given->ns > 0) {
            o.limits.handshake_timeout = *given;
        }
    }
    o.limits.connections_per_client_max = kConnectionsPerClient;
    if (c.limits && c.limits->http_max_conns_per_client) {
        o.limits.connections_per_client_max =
            static_cast<std::size_t>(std::max<std::int64_t>(0, *c.limits->http_max_conns_per_client)
            );
    }
    for (const auto& [name, value] : c.http_api_response_headers) {
        o.response_headers.push_back({name, value});
    }
    if (owners_) {
        o.is_known_client = std::bind_front(&OwnerRule::serves, *owners_);
    }
    HttpGuard guard;
    guard.loopback_only = std::ranges::all_of(o.addresses, [](const std::string& address) {
        return address.starts_with("127.") || address.starts_with("localhost:") ||
               address.starts_with("[::1]") || address.starts_with("unix://");
    });
    guard.names = std::move(names);
    guard.acl_enabled = c.acl && c.acl->enabled.value_or(false);
    const ApiPump::Answer response =
        [this, guard](api::Request request, std::shared_ptr<ResponseSink> sink) {
            if (auto refused = refuse_foreign(request, guard)) {
                sink->respond(std::move(*refused));
                return;
            }
            const bool begins = request.method != "GET";
            sink = trace_request(request, std::move(sink), begins);
            pump_.serve(std::move(request), std::move(sink));
        };
    registry_ = std::make_shared<RegistryFrontend>(
        c.data_dir.value_or("").empty()
            ? fmt::format("/tmp/nomad-lite-uploads.{}", io::random_uuid())
            : *c.data_dir + "/image-uploads"
    );
    o.limits.body_sink_for = std::bind_front(&RegistryFrontend::body_sink, registry_.get());
    relay_snapshot_uploads(
        o.limits,
        [this, response](api::Request part, std::shared_ptr<ResponseSink> sink) {
            handle_client_request(std::move(part), std::move(sink), response);
        }
    );
    browsers_ = std::make_shared<MemberBrowsers>(
        std::bind_front(&HttpListeners::handle_client_request, this),
        std::bind_front(&ApiPump::serve, &pump_)
    );
    const io::ShortTurns turns;
    NL_TRY(
        server_,
        io::http::HttpServer::start(
            std::move(o),
            [this,
             response,
             guard](api::Request request, std::shared_ptr<io::http::Responder> responder) {
                const bool token = request.header("x-nomad-token").has_value() ||
                                   request.header("authorization").has_value();
                (token ? requests_with_token_ : requests_without_token_)
                    .fetch_add(1, std::memory_order_relaxed);
                io::log_debug("http", "request {} {}", request.method, request.path);
                if (is_registry_path(request.path)) {
                    handle_registry_request(std::move(request), std::move(responder), guard);
                    return;
                }
                const auto sink = std::make_shared<HttpSink>(std::move(responder));
                if (MemberBrowsers::handles(request) && !refuse_foreign(request, guard)) {
                    browsers_->serve(std::move(request), sink);
                    return;
                }
                handle_client_request(std::move(request), sink, response);
            }
        )
    );
    return {};
}

void HttpListeners::handle_client_request(
    api::Request request, std::shared_ptr<ResponseSink> sink, const ApiPump::Answer& answer
) {
    remove_server_headers(request);
    if (audit_) {
        audit_->serve(std::move(request), std::move(sink), answer);
    } else {
        answer(std::move(request), std::move(sink));
    }
}

void HttpListeners::handle_registry_request(
    api::Request request, std::shared_ptr<io::http::Responder> responder, const HttpGuard& guard
) {
    if (auto refused = refuse_foreign(request, guard)) {
        responder->respond(std::move(*refused));
        return;
    }
    std::string token = basic_password(request);
    if (token.empty()) {
        token = api::token_of(request);
    }
    const auto serve = [this, token, peer = request.peer, name = request.tls_common_name](
                           api::Request asked, std::shared_ptr<ResponseSink> sink
                       ) {
        if (!token.empty()) {
            asked.headers.push_back({"x-nomad-token", token});
        }
        asked.peer = peer;
        asked.tls_common_name = name;
        handle_client_request(
            std::move(asked), std::move(sink), std::bind_front(&ApiPump::serve, &pump_)
        );
    };
    ImageClient client{waiting_for(serve, [this] { return registry_->is_stopping(); })};
    registry_->serve(
        std::move(request), std::move(responder), std::move(client), guard.acl_enabled
    );
}

Result<void> HttpListeners::open_task_api(const std::string& path) {
    io::http::ServerOptions o;
    o.addresses = {"unix://" + path};
    o.threads = 1;
    NL_TRY(
        task_api_,
        io::http::HttpServer::start(
            std::move(o),
            [this](api::Request request, std::shared_ptr<io::http::Responder> responder) {
                // The first header of a name counts, so the task cannot send its own.
                request.headers.insert(
                    request.headers.begin(),
                    {std::string(api::kTaskApiHeader),
                     std::string(owners_ ? api::kTaskApiIdentityOnly : "1")}
                );
                std::shared_ptr<ResponseSink> reply;
                if (is_consul_key_or_session(request.path)) {
                    reply = std::make_shared<ConsulSink>(
                        std::move(responder), request.param("stale").has_value()
                    );
                    if (auto refused = api::consul::translate_request(
                            request, *pump_.backend().context().agent
                        )) {
                        reply->respond(std::move(*refused));
                        return;
                    }
                } else {
                    reply = std::make_shared<HttpSink>(std::move(responder));
                }
                handle_client_request(
                    std::move(request),
                    std::move(reply),
                    [this](api::Request asked, std::shared_ptr<ResponseSink> sink) {
                        pump_.serve(std::move(asked), std::move(sink));
                    }
                );
            }
        )
    );
    return {};
}

Result<void> HttpListeners::open_for_members(
    const Config& config, const Uuid& node, const Uuid& secret
) {
    const auto serve = [this](api::Request request, std::shared_ptr<ResponseSink> sink) {
        handle_client_request(
            std::move(request), std::move(sink), std::bind_front(&ApiPump::serve, &pump_)
        );
    };
    NL_TRY(members_, open_member_socket(config, pump_, {node, secret, serve, browsers_}));
    return {};
}

Result<void> HttpListeners::reload_tls(const io::http::TlsOptions& tls) {
    return server_ ? server_->reload_tls(tls) : Result<void>();
}

void HttpListeners::stop_task_api() {
    if (task_api_) {
        task_api_->stop();
        task_api_.reset();
    }
}

void HttpListeners::stop() {
    if (browsers_) {
        browsers_->stop();
    }
    if (members_) {
        members_->stop(kResponseGracePeriod);
        members_.reset();
    }
    if (server_) {
        registry_->stop();
        server_->stop(kResponseGracePeriod);
        server_.reset();
    }
}

std::vector<std::string> HttpListeners::addresses() const {
    return server_ ? server_->addresses() : std::vector<std::string>();
}

RequestCounts HttpListeners::counts() const {
    return {
        .with_token = requests_with_token_,
        .without_token = requests_without_token_,
        .connections = server_ ? server_->stats().connections_open : 0
    };
}

}  // namespace nl::agent
