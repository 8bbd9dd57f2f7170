#pragma once
// Requests on their way in, where an agent keeps an audit log: recorded, then answered, then
// recorded as answered. Every way in goes through here: HTTP, the sockets of tasks, the batch
// queue's gRPC API and, on a server, what agents pass on that have not recorded it. A request that
// is passed on says so in a header, which other servers believe, and no client and no node.

#include "agent/audit/audit_log.h"
#include "agent/http/api_pump.h"
#include "api/context.h"
#include "io/grpc/batch_queue_types.h"

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace nl::agent {

class AuditDoor : public std::enable_shared_from_this<AuditDoor> {
public:
    /// What answers a request that has been recorded.
    using Answer = std::function<void(api::Request, std::shared_ptr<AnswerSink>)>;

    /// `address`: under which others reach this agent.
    AuditDoor(ApiPump& pump, std::shared_ptr<AuditLog> log, std::string address);

    /// From any thread; `answer` is called on it or on one of the pump's. Not called for a request
    /// that is refused because it cannot be recorded.
    void serve(api::Request request, std::shared_ptr<AnswerSink> sink, Answer answer);
    /// The same for a call of the batch queue's gRPC API.
    void serve(io::batch_queue::CallInfo call, io::batch_queue::GoOn go_on);

    AuditLog& log() { return *log_; }

private:
    friend class AuditedSink;
    using Known = std::function<void(audit::Auth)>;
    using Then = std::function<void(const Result<void>&)>;

    /// Who has a token. An agent without a server asks one, and remembers it for a while.
    void identify(const api::Request& request, Known known);
    void ask_server(const api::Request& request, Known known);
    audit::Event new_event(std::string operation) const;
    void record(const audit::Event& event, Then then);
    /// Where delivery is enforced, `then` waits for the line.
    void write(std::string line, Then then);

    struct Remembered {
        audit::Auth auth;
        Instant until;
    };

    ApiPump& pump_;
    std::shared_ptr<AuditLog> log_;
    std::string address_;
    std::mutex mutex_;
    /// By the digest of their tokens.
    std::map<std::string, Remembered> callers_;
};

}  // namespace nl::agent
