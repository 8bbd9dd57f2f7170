#include "io/grpc/batch_queue_client.h"

#include "io/grpc/batch_queue_wire.h"
#include "io/internal/client_stream.h"
#include "io/internal/grpc_messages.h"
#include "io/internal/grpc_support.h"
#include "scheduler.grpc.pb.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace nl::io {

namespace {

namespace batch_queue_pb = ::scheduler;

/// The address without its scheme. Errors: InvalidArgument.
Result<std::string> parse_address(const std::string& text, bool& is_https) {
    std::string_view rest(text);
    is_https = rest.starts_with("https://");
    for (const std::string_view scheme : {"http://", "https://"}) {
        if (rest.starts_with(scheme)) {
            rest.remove_prefix(scheme.size());
        }
    }
    while (rest.ends_with('/')) {
        rest.remove_suffix(1);
    }
    const auto colon = rest.rfind(':');
    if (colon == std::string_view::npos || colon == 0 || colon + 1 == rest.size() ||
        rest.find_first_not_of("0123456789", colon + 1) != std::string_view::npos) {
        return fail(
            ErrorCode::InvalidArgument, "address \"{}\" is not of the form host:port", text
        );
    }
    return std::string(rest);
}

class BatchQueueConnection final : public BatchQueueClient {
public:
    BatchQueueConnection(
        std::shared_ptr<const ChannelSettings> settings, std::string address, Duration timeout
    )
        : settings_(std::move(settings)), timeout_(timeout) {
        go_to(std::move(address));
    }

    Result<batch_queue::SubmitJobResponse> submit_job(const batch_queue::SubmitJobRequest& request
    ) override {
        return call<batch_queue::SubmitJobResponse>(
            request, &batch_queue_pb::SchedulerService::Stub::SubmitJob
        );
    }
    Result<batch_queue::CancelJobResponse> cancel_job(const batch_queue::CancelJobRequest& request
    ) override {
        return call<batch_queue::CancelJobResponse>(
            request, &batch_queue_pb::SchedulerService::Stub::CancelJob
        );
    }
    Result<batch_queue::GetJobStatusResponse> get_job_status(
        const batch_queue::GetJobStatusRequest& request
    ) override {
        return call<batch_queue::GetJobStatusResponse>(
            request, &batch_queue_pb::SchedulerService::Stub::GetJobStatus
        );
    }
    Result<batch_queue::ListJobsResponse> list_jobs(const batch_queue::ListJobsRequest& request
    ) override {
        return call<batch_queue::ListJobsResponse>(
            request, &batch_queue_pb::SchedulerService::Stub::ListJobs
        );
    }
    Result<void> stream_jobs(
        const batch_queue::StreamJobsRequest& request,
        const std::function<void(const batch_queue::JobInfo&)>& on_job
    ) override {
        batch_queue_pb::StreamJobsRequest in;
        in.ParseFromString(batch_queue::to_protobuf(request));
        return with_redirects<void>([&]() -> ::grpc::Status {
            ::grpc::ClientContext context;
            set_deadline(context);
            const auto reader = scheduler_->StreamJobs(&context, in);
            batch_queue_pb::JobInfo job;
            while (reader->Read(&job)) {
                if (const auto read =
                        batch_queue::from_protobuf<batch_queue::JobInfo>(job.SerializeAsString())) {
                    on_job(*read);
                }
            }
            return reader->Finish();
        });
    }
    Result<batch_queue::GetClusterStatusResponse> get_cluster_status() override {
        return call<batch_queue::GetClusterStatusResponse>(
            batch_queue::GetClusterStatusRequest{},
            &batch_queue_pb::SchedulerService::Stub::GetClusterStatus
        );
    }
    Result<batch_queue::GetRaftLogEntriesResponse> get_raft_log_entries(
        const batch_queue::GetRaftLogEntriesRequest& request
    ) override {
        return call<batch_queue::GetRaftLogEntriesResponse>(
            request, &batch_queue_pb::SchedulerService::Stub::GetRaftLogEntries
        );
    }
    Result<batch_queue::TransferLeadershipResponse> transfer_leadership(
        const batch_queue::TransferLeadershipRequest& request
    ) override {
        return call<batch_queue::TransferLeadershipResponse>(
            request, &batch_queue_pb::SchedulerService::Stub::TransferLeadership
        );
    }
    Result<batch_queue::DrainNodeResponse> drain_node() override {
        // The answer comes when what runs there has ended.
        timeout_ = std::max(timeout_, nl::seconds(60));
        return call<batch_queue::DrainNodeResponse>(
            batch_queue::DrainNodeRequest{}, &batch_queue_pb::SchedulerService::Stub::DrainNode
        );
    }
    Result<batch_queue::GetJobOutputResponse> get_job_output(
        const batch_queue::GetJobOutputRequest& request
    ) override {
        return call<batch_queue::GetJobOutputResponse>(
            request, &batch_queue_pb::InternalService::Stub::GetJobOutput
        );
    }
    const std::string& address() const override { return address_; }

private:
    void go_to(std::string address) {
        address_ = std::move(address);
        const auto channel = settings_->connect(address_);
        scheduler_ = batch_queue_pb::SchedulerService::NewStub(channel);
        internal_ = batch_queue_pb::InternalService::NewStub(channel);
    }
    void set_deadline(::grpc::ClientContext& context) const {
        context.set_deadline(
            std::chrono::system_clock::now() + std::chrono::nanoseconds(timeout_.ns)
        );
    }
    template <class T, class Attempt>
    Result<T> with_redirects(Attempt attempt) {
        for (int redirects = 0;; ++redirects) {
            const ::grpc::Status status = attempt();
            if (status.ok()) {
                return Result<T>();
            }
            Error error = to_error(status, address_);
            std::string leader =
                error.code == ErrorCode::NotLeader ? redirect_target(error.message) : std::string();
            if (leader.empty() || leader == address_ || redirects == kRedirectsMax) {
                return std::unexpected(std::move(error));
            }
            go_to(std::move(leader));
        }
    }

    template <class Response, class Request, class Stub, class In, class Out>
    Result<Response> call(
        const Request& request,
        ::grpc::Status (Stub::*method)(::grpc::ClientContext*, const In&, Out*)
    ) {
        In in;
        if (!in.ParseFromString(batch_queue::to_protobuf(request))) {
            return fail(ErrorCode::InvalidArgument, "the request contains invalid UTF-8");
        }
        Out out;
        const auto done = with_redirects<void>([&]() -> ::grpc::Status {
            ::grpc::ClientContext context;
            set_deadline(context);
            return (stub<Stub>().*method)(&context, in, &out);
        });
        if (!done) {
            return std::unexpected(done.error());
        }
        return batch_queue::from_protobuf<Response>(out.SerializeAsString());
    }
    template <class Stub>
    Stub& stub() {
        if constexpr (std::is_same_v<Stub, batch_queue_pb::SchedulerService::Stub>) {
            return *scheduler_;
        } else {
            return *internal_;
        }
    }

    std::shared_ptr<const ChannelSettings> settings_;
    Duration timeout_;
    std::string address_;
    std::unique_ptr<batch_queue_pb::SchedulerService::Stub> scheduler_;
    std::unique_ptr<batch_queue_pb::InternalService::Stub> internal_;
};

}  // namespace

std::string redirect_target(std::string_view message) {
    const std::string_view rest = leader_in_grpc_status(message);
    if (rest.empty()) {
        return {};
    }
    bool is_https = false;
    return parse_address(std::string(rest), is_https).value_or(std::string());
}

Result<std::unique_ptr<BatchQueueClient>> BatchQueueClient::create(Options options) {
    bool is_https = false;
    NL_TRY(auto address, parse_address(options.address, is_https));
    if (is_https && !options.tls) {
        options.tls.emplace();
    }
    if (options.tls && options.tls->expected_name.empty()) {
        options.tls->expected_name = kExpectedName;
    }
    NL_TRY(auto settings, make_channel_settings(options.tls));
    return std::make_unique<BatchQueueConnection>(
        std::move(settings), std::move(address), options.timeout
    );
}

}  // namespace nl::io
