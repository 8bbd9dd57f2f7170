#pragma once
// The batch queue's calls that are about its servers and not about jobs: who they are, their log,
// who leads, and draining this one. Any thread; waits run on the batch queue's loop and end with
// it.

#include "agent/server/server_backend.h"
#include "api/batch_queue/batch_queue.h"
#include "io/grpc/batch_queue_types.h"
#include "io/loop.h"

#include <functional>

namespace nl::agent {

/// The messages, what the API makes of them, and how they are answered.
namespace batch_queue {
using namespace api::batch_queue;
using namespace io::batch_queue;
}  // namespace batch_queue

/// Errors: NotLeader, in the words that the batch queue's clients follow.
Result<void> check_leader(const LeaderAddress& leader);

class QueueServers {
public:
    /// Begins to look for a drain of the former run, to end it.
    QueueServers(ServerBackend& server, io::EventLoop& loop);

    batch_queue::GetClusterStatusResponse cluster_status();
    void read_log(
        const batch_queue::GetRaftLogEntriesRequest& request,
        batch_queue::Reply<batch_queue::GetRaftLogEntriesResponse> reply
    );
    using OnTransfer = batch_queue::Reply<batch_queue::TransferLeadershipResponse>;
    /// raft::kNobody: to any other.
    void transfer_leadership(ServerId wanted, const OnTransfer& reply);
    void drain(const batch_queue::Reply<batch_queue::DrainNodeResponse>& reply);

private:
    /// Here or, if another one leads, there. `done` once the leader has agreed or refused.
    void ask_for_transfer(
        ServerId self, ServerId wanted, const std::function<void(Result<void>)>& done
    );
    void await_leader(ServerId former, ServerId wanted, Instant until, const OnTransfer& reply);
    void set_eligible(bool eligible, std::function<void(Result<api::Applied>)> done);
    void await_idle(Instant until, const std::function<void()>& done);
    void end_last_drain(int tries);

    ServerBackend& server_;
    io::EventLoop& loop_;
};

}  // namespace nl::agent
