#pragma once
// The batch queue's SchedulerService from the client's side, for the command line: plain structs,
// blocking calls. A server that is not the leader says who is; the call goes there by itself, at
// most kRedirectsMax times, and stays with it.

#include "base/error.h"
#include "base/time.h"
#include "io/grpc/batch_queue_types.h"
#include "io/grpc/tls_options.h"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace nl::io {

/// "host:port" out of the batch queue's "Not the leader. Try <host:port>"; empty if it names none.
std::string redirect_target(std::string_view message);

class BatchQueueClient {
public:
    static constexpr int kRedirectsMax = 5;
    /// The name that the batch queue's certificates carry.
    static constexpr std::string_view kExpectedName = "nomad-lite-cluster";

    struct Options {
        /// "host:port", with or without http:// or https:// before it.
        std::string address{"http://127.0.0.1:50051"};
        /// Needed for https.
        std::optional<TlsOptions> tls;
        Duration timeout{nl::seconds(10)};
    };

    /// Nothing is sent yet. Errors: InvalidArgument for the address and the certificates.
    static Result<std::unique_ptr<BatchQueueClient>> create(Options options);
    virtual ~BatchQueueClient() = default;

    // Errors have the code the server gave; NotLeader when no leader is known, Unavailable when the
    // server cannot be reached.
    virtual Result<batch_queue::SubmitJobResponse> submit_job(
        const batch_queue::SubmitJobRequest& request
    ) = 0;
    virtual Result<batch_queue::CancelJobResponse> cancel_job(
        const batch_queue::CancelJobRequest& request
    ) = 0;
    virtual Result<batch_queue::GetJobStatusResponse> get_job_status(
        const batch_queue::GetJobStatusRequest& request
    ) = 0;
    virtual Result<batch_queue::ListJobsResponse> list_jobs(
        const batch_queue::ListJobsRequest& request
    ) = 0;
    virtual Result<void> stream_jobs(
        const batch_queue::StreamJobsRequest& request,
        const std::function<void(const batch_queue::JobInfo&)>& on_job
    ) = 0;
    virtual Result<batch_queue::GetClusterStatusResponse> get_cluster_status() = 0;
    virtual Result<batch_queue::GetRaftLogEntriesResponse> get_raft_log_entries(
        const batch_queue::GetRaftLogEntriesRequest& request
    ) = 0;
    virtual Result<batch_queue::TransferLeadershipResponse> transfer_leadership(
        const batch_queue::TransferLeadershipRequest& request
    ) = 0;
    virtual Result<batch_queue::DrainNodeResponse> drain_node() = 0;
    virtual Result<batch_queue::GetJobOutputResponse> get_job_output(
        const batch_queue::GetJobOutputRequest& request
    ) = 0;

    /// Where the last call went.
    virtual const std::string& address() const = 0;
};

}  // namespace nl::io
