#pragma once
// The API's HTTP listeners: the main ports and the Task API socket in each task's secrets/. They
// reject unsafe browser requests, audit requests if enabled, and dispatch them.

#include "agent/audit/audit_middleware.h"
#include "agent/config/config.h"
#include "agent/config/owner_rule.h"
#include "agent/http/api_pump.h"
#include "agent/http/http_guard.h"
#include "agent/metrics/telemetry.h"
#include "io/http/server.h"

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace nl::agent {

class MemberBrowsers;
class RegistryFrontend;

class HttpListeners {
public:
    /// Creates the HTTP listeners without opening them. The dispatcher must outlive this object.
    /// `audit` is null if auditing is disabled.
    HttpListeners(
        ApiPump& pump, std::shared_ptr<AuditMiddleware> audit, std::optional<OwnerRule> owners
    )
        : pump_(pump), audit_(std::move(audit)), owners_(std::move(owners)) {}

    /// Opens the main listeners. `names` are host names accepted in addition to IP addresses and
    /// "localhost". Errors: those of io::http::HttpServer::start.
    Result<void> open(
        const Config& config,
        std::vector<std::string> addresses,
        std::optional<io::http::TlsOptions> tls,
        std::vector<std::string> names
    );
    /// Opens the Task API's Unix socket.
    Result<void> open_task_api(const std::string& path);
    /// Opens the socket for a team's members, if this node has a team.
    Result<void> open_for_members(const Config& config, const Uuid& node, const Uuid& secret);
    /// Replaces the certificates. On InvalidArgument, the current ones remain in use.
    Result<void> reload_tls(const io::http::TlsOptions& tls);
    void stop_task_api();
    void stop();

    /// Returns the bound addresses, or none before open().
    std::vector<std::string> addresses() const;
    RequestCounts counts() const;

private:
    /// Audits a client request if enabled, then handles it.
    void handle_client_request(
        api::Request request, std::shared_ptr<ResponseSink> sink, const ApiPump::Answer& response
    );

    /// Handles an OCI registry request by issuing ordinary API requests.
    void handle_registry_request(
        api::Request request, std::shared_ptr<io::http::Responder> responder, const HttpGuard& guard
    );

    ApiPump& pump_;
    std::shared_ptr<AuditMiddleware> audit_;
    std::optional<OwnerRule> owners_;
    std::atomic<std::uint64_t> requests_with_token_{0};
    std::atomic<std::uint64_t> requests_without_token_{0};
    std::shared_ptr<RegistryFrontend> registry_;
    std::shared_ptr<MemberBrowsers> browsers_;
    std::unique_ptr<io::http::HttpServer> server_;
    /// The HTTP server of the Task API. Null until the first task starts.
    std::unique_ptr<io::http::HttpServer> task_api_;
    std::unique_ptr<io::http::HttpServer> members_;
};

}  // namespace nl::agent
