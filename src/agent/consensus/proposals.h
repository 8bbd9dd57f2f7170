#pragma once
// How commands of the API reach the log: proposed here, and when this server loses its leadership
// before the answer, proposed again where the leader is now. The command is the same each time and
// carries a request id, so it takes effect once (server/replica/request_window.h). Any thread.

#include "agent/consensus/applier_host.h"
#include "agent/consensus/replica_host.h"
#include "agent/http/api_backend.h"
#include "io/grpc/grpc_server.h"
#include "io/grpc/peer_client.h"
#include "io/loop.h"

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace nl::agent {

class Proposals {
public:
    /// The method of other servers' calls that answer() takes.
    static constexpr const char* kMethod = "propose";

    struct Parts {
        ReplicaHost& replica;
        ApplierHost& applier;
        io::PeerClient& peers;
        /// Where another try is started.
        io::EventLoop& retries;
        std::function<LeaderAddress()> leader;
    };
    using Done = std::function<void(Result<Outcome>)>;

    explicit Proposals(Parts parts) : parts_(std::move(parts)) {}

    /// A command that is not `patient` is refused while many others wait. Errors: NotLeader,
    /// Timeout, Unavailable, ResourceExhausted.
    void propose(Bytes command, bool patient, Done done);
    /// What another server passes on.
    void answer(const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder);
    /// Somebody else leads: what waits here is asked there at once, and not only when it is known
    /// to be lost.
    void ask_new_leader();
    /// Nothing is tried again from here on.
    void stop() { stopping_ = true; }

    /// For metrics: commands committed here.
    std::uint64_t commits() const { return commits_; }

private:
    struct Request;
    void start(const std::shared_ptr<Request>& request);
    void forward(const std::string& address, const std::shared_ptr<Request>& request, Done ended);

    Parts parts_;
    std::atomic<bool> stopping_{false};
    std::atomic<std::uint64_t> commits_{0};

    std::mutex mutex_;
    /// Commands without an answer; they belong to whoever waits for it.
    std::vector<std::weak_ptr<Request>> requests_;
    std::size_t swept_at_{0};
};

}  // namespace nl::agent
