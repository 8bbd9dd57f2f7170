#pragma once
// Answers the batch queue's gRPC services on this cluster: reads from this server's state, which is
// asked to be the newest first, writes on the leader only (the batch queue's clients follow the
// redirect themselves), a job's output from the node that ran it. Calls come on gRPC's threads and
// never block; waits run on a loop of its own.

#include "agent/audit/audit_door.h"
#include "agent/server/server_backend.h"
#include "api/batch_queue/batch_queue.h"
#include "io/grpc/batch_queue_types.h"
#include "io/loop.h"

#include <functional>
#include <map>
#include <string>

namespace nl::agent {

class BatchQueueHost final : public io::batch_queue::BatchQueueHandler {
public:
    BatchQueueHost();
    ~BatchQueueHost() override;
    BatchQueueHost(const BatchQueueHost&) = delete;
    BatchQueueHost& operator=(const BatchQueueHost&) = delete;

    /// Before it is attached every call is Unavailable.
    void attach(ServerBackend& server);
    /// Jobs' outputs are asked of it. It outlives the calls.
    void attach_api(ApiPump& api) { api_ = &api; }
    /// From then on every call is recorded before it is carried out. The door outlives this.
    void attach_audit(AuditDoor& door) { audit_ = &door; }
    bool keeps_record() const override { return audit_.load() != nullptr; }
    void announce(io::batch_queue::CallInfo call, io::batch_queue::GoOn go_on) override;
    /// Ends what it does on its own. The server must still exist, and take no more calls.
    void stop();

    void submit_job(
        io::batch_queue::SubmitJobRequest request,
        io::batch_queue::Reply<io::batch_queue::SubmitJobResponse> reply
    ) override;
    void submit_jobs(
        io::batch_queue::SubmitJobsRequest request,
        io::batch_queue::Reply<io::batch_queue::SubmitJobsResponse> reply
    ) override;
    void cancel_job(
        io::batch_queue::CancelJobRequest request,
        io::batch_queue::Reply<io::batch_queue::CancelJobResponse> reply
    ) override;
    void get_job_status(
        io::batch_queue::GetJobStatusRequest request,
        io::batch_queue::Reply<io::batch_queue::GetJobStatusResponse> reply
    ) override;
    void list_jobs(
        io::batch_queue::ListJobsRequest request,
        io::batch_queue::Reply<io::batch_queue::ListJobsResponse> reply
    ) override;
    void stream_jobs(
        io::batch_queue::StreamJobsRequest request,
        io::batch_queue::Reply<std::vector<io::batch_queue::JobInfo>> reply
    ) override;
    void get_cluster_status(
        io::batch_queue::GetClusterStatusRequest request,
        io::batch_queue::Reply<io::batch_queue::GetClusterStatusResponse> reply
    ) override;
    void get_raft_log_entries(
        io::batch_queue::GetRaftLogEntriesRequest request,
        io::batch_queue::Reply<io::batch_queue::GetRaftLogEntriesResponse> reply
    ) override;
    void transfer_leadership(
        io::batch_queue::TransferLeadershipRequest request,
        io::batch_queue::Reply<io::batch_queue::TransferLeadershipResponse> reply
    ) override;
    void drain_node(
        io::batch_queue::DrainNodeRequest request,
        io::batch_queue::Reply<io::batch_queue::DrainNodeResponse> reply
    ) override;
    void get_job_output(
        io::batch_queue::GetJobOutputRequest request,
        io::batch_queue::Reply<io::batch_queue::GetJobOutputResponse> reply
    ) override;
    void worker_heartbeat(
        io::batch_queue::WorkerHeartbeatRequest request,
        io::batch_queue::Reply<io::batch_queue::WorkerHeartbeatResponse> reply
    ) override;
    void forward_job_status(
        io::batch_queue::ForwardJobStatusRequest request,
        io::batch_queue::Reply<io::batch_queue::ForwardJobStatusResponse> reply
    ) override;

private:
    using OnOutput = std::function<void(Result<api::batch_queue::Output>)>;
    Result<void> check_leader() const;
    Result<void> check_submission() const;
    /// Gives `look` a state that holds everything acknowledged before this call. Errors: as
    /// ServerBackend::confirm_read.
    using OnState = std::function<void(Result<api::Context>)>;
    void with_newest(OnState look, int tries);
    /// The same for reads, which are answered from what is here while nobody leads.
    void read_state(std::function<void(const api::Context&)> look);
    void set_eligible(bool eligible, std::function<void(Result<api::Applied>)> done);
    void await_idle(Instant until, const std::function<void()>& done);
    void end_last_drain(int tries);
    void fetch_text(
        const api::batch_queue::JobView& job,
        std::string_view stream,
        std::function<void(Result<std::string>)> done
    );
    /// Errors: Unavailable, while it cannot be read.
    void fetch_output(const api::batch_queue::JobView& job, OnOutput done);
    void await_leader(
        ServerId former,
        ServerId wanted,
        Instant until,
        io::batch_queue::Reply<io::batch_queue::TransferLeadershipResponse> reply
    );

    void follow_leadership();
    /// From any thread: look_at_waiting() on the loop.
    void add_waiting(const std::string& id);
    /// Lets a job go that comes after others, ends it, or waits for what decides that.
    void look_at_waiting(const std::string& id);

    std::atomic<ServerBackend*> server_{nullptr};
    std::atomic<ApiPump*> api_{nullptr};
    std::atomic<AuditDoor*> audit_{nullptr};
    /// Of the loop: 0 while this server does not lead; and what ends the watch of each job that
    /// comes after others, meanwhile.
    std::uint64_t leading_term_{0};
    std::map<std::string, std::function<void()>> waiting_;
    io::EventLoop loop_;
};

}  // namespace nl::agent
