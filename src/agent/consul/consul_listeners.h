#pragma once
// The Consul-compatible HTTP and DNS listeners of the `consul_api` block. HTTP requests are
// translated (api/consul/consul.h), audited and dispatched to the API. Destruction closes both
// listeners. Thread-safe.

#include "agent/audit/audit_middleware.h"
#include "agent/config/config.h"
#include "agent/config/features/consul_api_settings.h"
#include "agent/config/owner_rule.h"
#include "agent/consul/consul_dns.h"
#include "agent/consul/consul_registrar.h"
#include "agent/http/api_pump.h"
#include "agent/http/http_guard.h"
#include "io/http/server.h"
#include "model/node_problems.h"

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace nl::agent {

class ConsulListeners {
public:
    /// Creates the Consul listeners without opening them. The dispatcher must outlive this object.
    /// `audit` is null if auditing is disabled.
    ConsulListeners(ApiPump& pump, std::shared_ptr<AuditMiddleware> audit)
        : pump_(pump), audit_(std::move(audit)) {}
    ~ConsulListeners();

    /// Opens the listeners. `tls` is the agent's HTTP TLS configuration, which applies unless the
    /// listener is local-only. `names` are the agent's host names, and `node` is set on clients.
    /// An address that is unavailable becomes a problem. Errors: InvalidArgument.
    Result<void> open(
        const Config& config,
        const std::optional<io::http::TlsOptions>& tls,
        std::vector<std::string> names,
        const std::optional<ConsulRegistrar::Options>& node,
        const std::optional<OwnerRule>& owners
    );
    /// Tries the unavailable addresses again. Returns true if that has opened a listener.
    bool retry();
    std::vector<model::NodeProblem> problems() const;
    /// Replaces the certificates. On InvalidArgument, the current ones remain in use.
    Result<void> reload_tls(const io::http::TlsOptions& tls);
    /// Returns the bound addresses, keyed by "consul_http" and "consul_dns".
    StringMap addresses() const;

private:
    /// These require the mutex.
    Result<void> open_missing();
    Result<void> open_http();
    Result<void> open_dns();

    ApiPump& pump_;
    std::shared_ptr<AuditMiddleware> audit_;
    mutable std::mutex mutex_;
    ConsulApiSettings settings_;
    io::http::ServerOptions http_options_;
    HttpGuard guard_;
    std::vector<model::NodeProblem> problems_;
    /// Manages services registered through Consul's API. Shared, because a request waiting for the
    /// audit log may outlive this object.
    std::shared_ptr<ConsulRegistrar> registrar_;
    std::unique_ptr<io::http::HttpServer> http_;
    std::unique_ptr<ConsulDns> dns_;
};

}  // namespace nl::agent
