#pragma once
// Answers the seed's gRPC services on this cluster: reads from this server's state, which is asked
// to be the newest first, writes on the leader only (the seed's clients follow the redirect
// themselves), a job's output from the node that ran it. Calls come on gRPC's threads and never
// block; waits run on a loop of its own.

#include "agent/audit/audit_door.h"
#include "agent/server/server_host.h"
#include "api/batch_queue/batch_queue.h"
#include "io/grpc/batch_queue_types.h"
#include "io/loop.h"

#include <functional>
#include <map>
#include <string>

namespace nl::agent {

class SeedHost final : public io::seed::SeedHandler {
public:
    SeedHost();
    ~SeedHost() override;
    SeedHost(const SeedHost&) = delete;
    SeedHost& operator=(const SeedHost&) = delete;

    /// Before it is attached every call is Unavailable.
    void attach(ServerHost& server);
    /// Jobs' outputs are asked of it. It outlives the calls.
    void attach_api(ApiPump& api) { api_ = &api; }
    /// From then on every call is recorded before it is carried out. The door outlives this.
    void attach_audit(AuditDoor& door) { audit_ = &door; }
    bool keeps_record() const override { return audit_.load() != nullptr; }
    void announce(io::seed::CallInfo call, io::seed::GoOn go_on) override;
    /// Ends what it does on its own. The server must still exist, and take no more calls.
    void stop();

    void submit_job(
        io::seed::SubmitJobRequest request, io::seed::Reply<io::seed::SubmitJobResponse> reply
    ) override;
    void submit_jobs(
        io::seed::SubmitJobsRequest request, io::seed::Reply<io::seed::SubmitJobsResponse> reply
    ) override;
    void cancel_job(
        io::seed::CancelJobRequest request, io::seed::Reply<io::seed::CancelJobResponse> reply
    ) override;
    void get_job_status(
        io::seed::GetJobStatusRequest request, io::seed::Reply<io::seed::GetJobStatusResponse> reply
    ) override;
    void list_jobs(
        io::seed::ListJobsRequest request, io::seed::Reply<io::seed::ListJobsResponse> reply
    ) override;
    void stream_jobs(
        io::seed::StreamJobsRequest request, io::seed::Reply<std::vector<io::seed::JobInfo>> reply
    ) override;
    void get_cluster_status(
        io::seed::GetClusterStatusRequest request,
        io::seed::Reply<io::seed::GetClusterStatusResponse> reply
    ) override;
    void get_raft_log_entries(
        io::seed::GetRaftLogEntriesRequest request,
        io::seed::Reply<io::seed::GetRaftLogEntriesResponse> reply
    ) override;
    void transfer_leadership(
        io::seed::TransferLeadershipRequest request,
        io::seed::Reply<io::seed::TransferLeadershipResponse> reply
    ) override;
    void drain_node(
        io::seed::DrainNodeRequest request, io::seed::Reply<io::seed::DrainNodeResponse> reply
    ) override;
    void get_job_output(
        io::seed::GetJobOutputRequest request, io::seed::Reply<io::seed::GetJobOutputResponse> reply
    ) override;
    void worker_heartbeat(
        io::seed::WorkerHeartbeatRequest request,
        io::seed::Reply<io::seed::WorkerHeartbeatResponse> reply
    ) override;
    void forward_job_status(
        io::seed::ForwardJobStatusRequest request,
        io::seed::Reply<io::seed::ForwardJobStatusResponse> reply
    ) override;

private:
    using OnOutput = std::function<void(Result<api::seed::Output>)>;
    Result<void> check_leader() const;
    Result<void> check_submission() const;
    /// Gives `look` a state that holds everything acknowledged before this call. Errors: as
    /// ServerHost::confirm_read.
    using OnState = std::function<void(Result<api::Context>)>;
    void with_newest(OnState look, int tries);
    /// The same for reads, which are answered from what is here while nobody leads.
    void read_state(std::function<void(const api::Context&)> look);
    void set_eligible(bool eligible, std::function<void(Result<api::Applied>)> done);
    void await_idle(Instant until, const std::function<void()>& done);
    void end_last_drain(int tries);
    void fetch_text(
        const api::seed::JobView& job,
        std::string_view stream,
        std::function<void(Result<std::string>)> done
    );
    /// Errors: Unavailable, while it cannot be read.
    void fetch_output(const api::seed::JobView& job, OnOutput done);
    void await_leader(
        ServerId former,
        ServerId wanted,
        Instant until,
        io::seed::Reply<io::seed::TransferLeadershipResponse> reply
    );

    void follow_leadership();
    /// From any thread: look_at_waiting() on the loop.
    void add_waiting(const std::string& id);
    /// Lets a job go that comes after others, ends it, or waits for what decides that.
    void look_at_waiting(const std::string& id);

    std::atomic<ServerHost*> server_{nullptr};
    std::atomic<ApiPump*> api_{nullptr};
    std::atomic<AuditDoor*> audit_{nullptr};
    /// Of the loop: 0 while this server does not lead; and what ends the watch of each job that
    /// comes after others, meanwhile.
    std::uint64_t leading_term_{0};
    std::map<std::string, std::function<void()>> waiting_;
    io::EventLoop loop_;
};

}  // namespace nl::agent
