#pragma once
// Where the agent's API is reached over HTTP: the listeners for users and their programs, and the
// socket that every task finds in its secrets/. Refuses what a browser must not do, has requests
// recorded where that is asked for, and hands them to the API.

#include "agent/audit/audit_door.h"
#include "agent/config/config.h"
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

class RegistryFront;

class HttpListeners {
public:
    /// `pump` outlives this; `audit` is null where no audit log is kept.
    HttpListeners(ApiPump& pump, std::shared_ptr<AuditDoor> audit)
        : pump_(pump), audit_(std::move(audit)) {}

    /// Listens for users. `names` are the agent's own, besides addresses and "localhost".
    /// Errors: those of io::http::HttpServer::start.
    Result<void> open(
        const Config& config,
        std::vector<std::string> addresses,
        std::optional<io::http::TlsOptions> tls,
        std::vector<std::string> names
    );
    /// Listens for tasks on a socket in the file system.
    Result<void> open_task_api(const std::string& path);
    /// Errors: InvalidArgument; the certificates in use then stay.
    Result<void> reload_tls(const io::http::TlsOptions& tls);
    void stop_task_api();
    void stop();

    /// As bound; empty before open().
    std::vector<std::string> addresses() const;
    RequestCounts counts() const;

private:
    /// A request of a client: records it where that is asked for, and answers it.
    void answer_client(
        api::Request request, std::shared_ptr<AnswerSink> sink, const ApiPump::Answer& answer
    );

    /// A request of the registry protocol, whose questions are a client's like any other.
    void answer_registry(
        api::Request request, std::shared_ptr<io::http::Responder> responder, const HttpGuard& guard
    );

    ApiPump& pump_;
    std::shared_ptr<AuditDoor> audit_;
    std::atomic<std::uint64_t> requests_with_token_{0};
    std::atomic<std::uint64_t> requests_without_token_{0};
    std::shared_ptr<RegistryFront> registry_;
    std::unique_ptr<io::http::HttpServer> server_;
    /// Made with the first task.
    std::unique_ptr<io::http::HttpServer> task_api_;
};

}  // namespace nl::agent
