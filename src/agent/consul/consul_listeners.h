#pragma once
// Where an agent with a `consul_api` block is reached as Consul: its HTTP port, whose requests are
// translated (api/consul/consul.h), recorded and handed to the API, and its port for DNS. Both
// close when this ends.

#include "agent/audit/audit_door.h"
#include "agent/config/config.h"
#include "agent/consul/consul_dns.h"
#include "agent/consul/consul_registrar.h"
#include "agent/http/api_pump.h"
#include "io/http/server.h"

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace nl::agent {

class ConsulListeners {
public:
    /// `pump` outlives this; `audit` is null where no audit log is kept.
    ConsulListeners(ApiPump& pump, std::shared_ptr<AuditDoor> audit)
        : pump_(pump), audit_(std::move(audit)) {}
    ~ConsulListeners();

    /// `tls`: that of the agent's own port; it holds here too unless only this machine can connect.
    /// `names` are the agent's own; `node` is given if it is one. Errors: Unavailable (a port is
    /// taken), InvalidArgument.
    Result<void> open(
        const Config& config,
        const std::optional<io::http::TlsOptions>& tls,
        std::vector<std::string> names,
        const std::optional<ConsulRegistrar::Options>& node
    );
    /// Errors: InvalidArgument; the certificates in use then stay.
    Result<void> reload_tls(const io::http::TlsOptions& tls);
    /// As bound, under "consul_http" and "consul_dns".
    StringMap addresses() const;

private:
    Result<void> open_http(
        const Config& config, io::http::ServerOptions options, std::vector<std::string> names
    );

    ApiPump& pump_;
    std::shared_ptr<AuditDoor> audit_;
    bool speaks_tls_{false};
    /// A request that waits for the audit log may outlive it.
    std::shared_ptr<ConsulRegistrar> registrar_;
    std::unique_ptr<io::http::HttpServer> http_;
    std::unique_ptr<ConsulDns> dns_;
};

}  // namespace nl::agent
