#include "io/internal/batch_queue_services.h"

#include "io/grpc/batch_queue_wire.h"
#include "io/internal/grpc_support.h"
#include "scheduler.grpc.pb.h"

#include <memory>
#include <mutex>
#include <utility>

namespace nl::io {

namespace {

namespace batch_queue_pb = ::scheduler;
using Context = ::grpc::CallbackServerContext;

/// Who ends a call: the answer or the caller's going away, whichever comes first.
class Claim {
public:
    bool take() {
        const std::lock_guard lock(mutex_);
        return !std::exchange(is_taken_, true);
    }

private:
    std::mutex mutex_;
    bool is_taken_{false};
};

const ::grpc::Status kGone(::grpc::StatusCode::CANCELLED, "the caller went away");
const ::grpc::Status kMalformed(
    ::grpc::StatusCode::INVALID_ARGUMENT, "the request is not of its protobuf form"
);

class UnaryReactor final : public ::grpc::ServerUnaryReactor {
public:
    std::shared_ptr<Claim> claim{std::make_shared<Claim>()};
    void OnCancel() override {
        if (claim->take()) {
            Finish(kGone);
        }
    }
    void OnDone() override { delete this; }
};

/// Carries a call out, once whoever keeps a record of calls has it. `go_on` gets what hears of the
/// call's end, or why it is refused.
void announced(
    batch_queue::BatchQueueHandler* handler,
    const Context& context,
    const char* method,
    std::string job_id,
    batch_queue::GoOn go_on
) {
    if (!handler->keeps_record()) {
        go_on(batch_queue::CallEnded{});
        return;
    }
    handler->announce(
        {.method = method,
         .peer = peer_address(context.peer()),
         .names = names_of(context.auth_context().get()),
         .object = job_id.empty() ? "" : "job/" + std::move(job_id)},
        std::move(go_on)
    );
}

/// Turns the request into its plain struct, hands it over with a Reply, and the answer back.
template <class Request, class Response, class In, class Out>
::grpc::ServerUnaryReactor* unary(
    const Context& context,
    const char* name,
    const In* in,
    Out* out,
    batch_queue::BatchQueueHandler* handler,
    void (batch_queue::BatchQueueHandler::*method)(Request, batch_queue::Reply<Response>)
) {
    auto* reactor = new UnaryReactor();
    auto request = batch_queue::from_protobuf<Request>(in->SerializeAsString());
    if (!request) {
        if (reactor->claim->take()) {
            reactor->Finish(kMalformed);
        }
        return reactor;
    }
    std::string job_id;
    if constexpr (requires { request->job_id; }) {
        job_id = request->job_id;
    }
    // Whoever has the claim may touch reactor and `out`: they live until Finish.
    announced(
        handler,
        context,
        name,
        std::move(job_id),
        [reactor, out, claim = reactor->claim, handler, method, r = std::move(*request)](
            Result<batch_queue::CallEnded> ended
        ) {
            if (!ended) {
                if (claim->take()) {
                    reactor->Finish(to_status(ended.error()));
                }
                return;
            }
            (handler->*method)(
                r,
                [reactor, out, claim, e = std::move(*ended)](Result<Response> result) {
                    if (e) {
                        e(result ? Result<void>() : std::unexpected(result.error()));
                    }
                    if (!claim->take()) {
                        return;
                    }
                    if (!result) {
                        reactor->Finish(to_status(result.error()));
                        return;
                    }
                    batch_queue::repair_text(*result);
                    const bool is_read = out->ParseFromString(batch_queue::to_protobuf(*result));
                    reactor->Finish(
                        is_read ? ::grpc::Status::OK
                                : ::grpc::Status(
                                      ::grpc::StatusCode::INTERNAL, "the answer is too large"
                                  )
                    );
                }
            );
        }
    );
    return reactor;
}

class JobsReactor final : public ::grpc::ServerWriteReactor<batch_queue_pb::JobInfo> {
public:
    std::shared_ptr<Claim> claim{std::make_shared<Claim>()};
    void begin(std::vector<batch_queue::JobInfo> jobs) {
        jobs_ = std::move(jobs);
        next();
    }
    void OnWriteDone(bool ok) override {
        if (ok) {
            next();
        } else {
            Finish(kGone);
        }
    }
    void OnCancel() override {
        if (claim->take()) {
            Finish(kGone);
        }
    }
    void OnDone() override { delete this; }

private:
    void next() {
        if (at_ == jobs_.size()) {
            Finish(::grpc::Status::OK);
            return;
        }
        batch_queue::JobInfo& job = jobs_[at_++];
        batch_queue::repair_text(job);
        out_.ParseFromString(batch_queue::to_protobuf(job));
        StartWrite(&out_);
    }

    std::vector<batch_queue::JobInfo> jobs_;
    std::size_t at_{0};
    batch_queue_pb::JobInfo out_;
};

// One line for each call of the interface.
#define NL_BATCH_QUEUE_CALL(Service, Method, verb)                                 \
    ::grpc::ServerUnaryReactor* Method(                                            \
        Context* context,                                                          \
        const batch_queue_pb::Method##Request* in,                                 \
        batch_queue_pb::Method##Response* out                                      \
    ) override {                                                                   \
        return unary<batch_queue::Method##Request, batch_queue::Method##Response>( \
            *context,                                                              \
            "/scheduler." #Service "/" #Method,                                    \
            in,                                                                    \
            out,                                                                   \
            handler_,                                                              \
            &batch_queue::BatchQueueHandler::verb                                  \
        );                                                                         \
    }

class SchedulerService final : public batch_queue_pb::SchedulerService::CallbackService {
public:
    explicit SchedulerService(batch_queue::BatchQueueHandler* handler) : handler_(handler) {}

    NL_BATCH_QUEUE_CALL(SchedulerService, SubmitJob, submit_job)
    NL_BATCH_QUEUE_CALL(SchedulerService, SubmitJobs, submit_jobs)
    NL_BATCH_QUEUE_CALL(SchedulerService, CancelJob, cancel_job)
    NL_BATCH_QUEUE_CALL(SchedulerService, GetJobStatus, get_job_status)
    NL_BATCH_QUEUE_CALL(SchedulerService, ListJobs, list_jobs)
    NL_BATCH_QUEUE_CALL(SchedulerService, GetClusterStatus, get_cluster_status)
    NL_BATCH_QUEUE_CALL(SchedulerService, GetRaftLogEntries, get_raft_log_entries)
    NL_BATCH_QUEUE_CALL(SchedulerService, TransferLeadership, transfer_leadership)
    NL_BATCH_QUEUE_CALL(SchedulerService, DrainNode, drain_node)

    ::grpc::ServerWriteReactor<batch_queue_pb::JobInfo>* StreamJobs(
        Context* context, const batch_queue_pb::StreamJobsRequest* in
    ) override {
        auto* reactor = new JobsReactor();
        const batch_queue::StreamJobsRequest request{
            .status_filter = static_cast<batch_queue::JobStatus>(in->status_filter())
        };
        announced(
            handler_,
            *context,
            "/scheduler.SchedulerService/StreamJobs",
            "",
            [reactor, claim = reactor->claim, handler = handler_, request](
                Result<batch_queue::CallEnded> ended
            ) {
                if (!ended) {
                    if (claim->take()) {
                        reactor->Finish(to_status(ended.error()));
                    }
                    return;
                }
                handler->stream_jobs(
                    request,
                    [reactor,
                     claim,
                     e = std::move(*ended)](Result<std::vector<batch_queue::JobInfo>> jobs) {
                        if (e) {
                            e(jobs ? Result<void>() : std::unexpected(jobs.error()));
                        }
                        if (!claim->take()) {
                            return;
                        }
                        if (jobs) {
                            reactor->begin(std::move(*jobs));
                        } else {
                            reactor->Finish(to_status(jobs.error()));
                        }
                    }
                );
            }
        );
        return reactor;
    }

private:
    batch_queue::BatchQueueHandler* handler_;
};

class InternalService final : public batch_queue_pb::InternalService::CallbackService {
public:
    explicit InternalService(batch_queue::BatchQueueHandler* handler) : handler_(handler) {}

    NL_BATCH_QUEUE_CALL(InternalService, GetJobOutput, get_job_output)
    NL_BATCH_QUEUE_CALL(InternalService, WorkerHeartbeat, worker_heartbeat)
    NL_BATCH_QUEUE_CALL(InternalService, ForwardJobStatus, forward_job_status)

private:
    batch_queue::BatchQueueHandler* handler_;
};

#undef NL_BATCH_QUEUE_CALL

/// Answers truthfully and never acts: no stranger deposes a leader.
class RaftService final : public batch_queue_pb::RaftService::CallbackService {
public:
    explicit RaftService(std::function<Term()> current_term)
        : current_term_(std::move(current_term)) {}

    ::grpc::ServerUnaryReactor* RequestVote(
        Context* context, const batch_queue_pb::VoteRequest*, batch_queue_pb::VoteResponse* out
    ) override {
        return answer(context, out);
    }
    ::grpc::ServerUnaryReactor* AppendEntries(
        Context* context,
        const batch_queue_pb::AppendEntriesRequest*,
        batch_queue_pb::AppendEntriesResponse* out
    ) override {
        return answer(context, out);
    }
    ::grpc::ServerUnaryReactor* TimeoutNow(
        Context* context,
        const batch_queue_pb::TimeoutNowRequest*,
        batch_queue_pb::TimeoutNowResponse* out
    ) override {
        return answer(context, out);
    }
    ::grpc::ServerUnaryReactor* InstallSnapshot(
        Context* context,
        const batch_queue_pb::InstallSnapshotRequest*,
        batch_queue_pb::InstallSnapshotResponse* out
    ) override {
        return answer(context, out);
    }

private:
    /// Not granted and no success are the defaults of the messages.
    template <class Out>
    ::grpc::ServerUnaryReactor* answer(Context* context, Out* out) {
        out->set_term(current_term_().value);
        ::grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
        reactor->Finish(::grpc::Status::OK);
        return reactor;
    }

    std::function<Term()> current_term_;
};

}  // namespace

std::vector<std::unique_ptr<::grpc::Service>> make_batch_queue_services(
    batch_queue::BatchQueueHandler* handler, std::function<Term()> current_term
) {
    std::vector<std::unique_ptr<::grpc::Service>> services;
    if (handler != nullptr) {
        services.push_back(std::make_unique<SchedulerService>(handler));
        services.push_back(std::make_unique<InternalService>(handler));
    }
    if (current_term) {
        services.push_back(std::make_unique<RaftService>(std::move(current_term)));
    }
    return services;
}

}  // namespace nl::io
