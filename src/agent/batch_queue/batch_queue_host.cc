#include "agent/batch_queue/batch_queue_host.h"

#include "agent/requests/single_answer.h"
#include "api/batch_queue/batch_queue_payload.h"
#include "io/clock.h"
#include "state/commands/job.h"
#include "state/commands/node.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

namespace nl::agent {
namespace {

namespace batch_queue = io::batch_queue;

constexpr Duration kTransferWait = seconds(3);
constexpr Duration kTransferPoll = milliseconds(10);
/// A read whose confirmation has run out each time is given up.
constexpr int kConfirmationsMax = 5;
/// A drain waits so long for what runs: the queue's own limit, and a moment for its end to be told.
constexpr Duration kDrainWait = api::batch_queue::kRunMax + seconds(5);
constexpr Duration kDrainPoll = milliseconds(100);
/// By which a node is known that this queue drained, and no operator.
constexpr std::string_view kDrainedEvent = "Drained by the batch queue";
/// A server that was drained takes work again when it is started again, once its node is there.
constexpr int kReturnTries = 120;
constexpr Duration kReturnPoll = milliseconds(500);
/// How often it is looked whether this server leads, for jobs that come after others; and until one
/// is looked at again whose command was lost.
constexpr Duration kLeadingPoll = seconds(1);
constexpr Duration kSettleAgain = milliseconds(500);
constexpr std::uint32_t kLogLinesDefault = 100;
constexpr std::uint32_t kLogLinesMax = 1000;

batch_queue::JobStatus status_of(api::batch_queue::Status status) {
    return static_cast<batch_queue::JobStatus>(status);
}

batch_queue::JobInfo info_of(const api::batch_queue::JobView& job) {
    return {
        .job_id = job.id,
        .command = job.command,
        .status = status_of(job.status),
        .assigned_worker = job.assigned_worker,
        .created_at_ms = job.created_at_ms,
        .completed_at_ms = job.completed_at_ms
    };
}

Box<batch_queue::Command> command_of(const api::batch_queue::LogCommand& what) {
    batch_queue::Command out;
    using Kind = api::batch_queue::LogCommand::Kind;
    switch (what.kind) {
        case Kind::Submit:
            out.submit_job = batch_queue::SubmitJobCommand{
                .job_id = what.job_id,
                .command = what.command,
                .created_at_ms = what.created_at_ms,
                .image = what.image
            };
            break;
        case Kind::Cancel:
            out.cancel_job = batch_queue::CancelJobCommand{.job_id = what.job_id};
            break;
        case Kind::Assign:
            out.assign_job =
                batch_queue::AssignJobCommand{.job_id = what.job_id, .worker_id = what.worker_id};
            break;
        case Kind::Update:
            out.update_job_status = batch_queue::UpdateJobStatusCommand{
                .job_id = what.job_id,
                .status = status_of(what.status),
                .executed_by = what.worker_id,
                .exit_code = what.exit_code,
                .completed_at_ms = what.completed_at_ms
            };
            break;
        case Kind::RegisterWorker:
            out.register_worker = batch_queue::RegisterWorkerCommand{.worker_id = what.worker_id};
            break;
        case Kind::Other:
            break;
    }
    return out;
}

/// Of the kinds of payload at most one is set: that is protobuf's rule.
api::batch_queue::Submission submission_of(const batch_queue::SubmitJobRequest& request) {
    api::batch_queue::Submission out;
    out.command = request.command;
    out.image = request.image;
    if (request.http) {
        const batch_queue::HttpCallback& http = *request.http;
        out.payload = api::batch_queue::HttpCallback{
            .url = http.url,
            .method = http.method,
            .headers = http.headers,
            .body = http.body,
            .expect = http.expect
        };
    } else if (request.wasm) {
        const batch_queue::WasmModule& wasm = *request.wasm;
        out.payload = api::batch_queue::WasmModule{
            .url = wasm.url,
            .module = wasm.module,
            .args = wasm.args,
            .env = wasm.env,
            .memory_mb = wasm.memory_mb,
            .fuel = wasm.fuel
        };
    } else if (request.docker) {
        const batch_queue::DockerImage& docker = *request.docker;
        out.payload = api::batch_queue::DockerImage{
            .image = docker.image,
            .entrypoint = docker.entrypoint,
            .args = docker.args,
            .env = docker.env
        };
    }
    out.timeout_ms = request.timeout_ms;
    out.retries = request.retries;
    out.priority = request.priority;
    out.after = request.after;
    return out;
}

std::unexpected<Error> unavailable() {
    return fail(ErrorCode::Unavailable, "the server is starting");
}

}  // namespace

BatchQueueHost::BatchQueueHost() : loop_({.name = "batch_queue"}) {
    loop_.start();
}
BatchQueueHost::~BatchQueueHost() {
    stop();
}

void BatchQueueHost::stop() {
    loop_.stop();
}

void BatchQueueHost::attach(ServerBackend& server) {
    server_ = &server;
    end_last_drain(kReturnTries);
    static_cast<void>(loop_.run_at(io::now() + kLeadingPoll, [this] { follow_leadership(); }));
}

// ---- jobs that come after others

// Only the leader lets them go. What it waits for is found in the state whenever another term has
// begun, which is when everything that was accepted before is applied here.
void BatchQueueHost::follow_leadership() {
    ServerBackend& server = *server_.load();
    const bool leads = server.leader().self;
    const api::Context context = server.context();
    const std::uint64_t term = leads ? context.cluster.term.value : 0;
    if (std::exchange(leading_term_, term) != term) {
        for (const auto& [id, end_watch] : std::exchange(waiting_, {})) {
            end_watch();
        }
        if (term != 0) {
            for (const std::string& id : api::batch_queue::waiting_jobs(context.state)) {
                look_at_waiting(id);
            }
        }
    }
    static_cast<void>(loop_.run_at(io::now() + kLeadingPoll, [this] { follow_leadership(); }));
}

void BatchQueueHost::add_waiting(const std::string& id) {
    loop_.must_post([this, id] { look_at_waiting(id); });
}

void BatchQueueHost::look_at_waiting(const std::string& id) {
    if (const auto known = waiting_.extract(id); !known.empty()) {
        known.mapped()();
    }
    ServerBackend& server = *server_.load();
    if (!server.leader().self) {
        // The next leader finds it in the state.
        return;
    }
    const api::Context context = server.context();
    if (const auto command = api::batch_queue::settle(id, context)) {
        server.propose(*command, [this, id](const Result<api::Applied>& applied) {
            if (!applied || !applied->result) {
                static_cast<void>(loop_.run_at(io::now() + kSettleAgain, [this, id] {
                    look_at_waiting(id);
                }));
            }
        });
    } else if (api::batch_queue::is_waiting(context.state, id)) {
        waiting_[id] = server.watch(
            api::batch_queue::awaited_changes(context.state, id),
            context.state.index(),
            [this, id] { add_waiting(id); }
        );
    }
}

void BatchQueueHost::announce(batch_queue::CallInfo call, batch_queue::GoOn go_on) {
    audit_.load()->serve(std::move(call), std::move(go_on));
}

void BatchQueueHost::with_newest(OnState look, int tries) {
    ServerBackend& server = *server_;
    if (server.holds_newest()) {
        look(server.context());
        return;
    }
    server.confirm_read([this, look = std::move(look), tries](Result<Instant> until) {
        if (!until) {
            look(std::unexpected(until.error()));
            return;
        }
        api::Context confirmed = server_.load()->context();
        if (io::now() < *until) {
            look(std::move(confirmed));
        } else if (tries > 1) {
            with_newest(look, tries - 1);
        } else {
            look(fail(ErrorCode::NotLeader, "Not the leader. Leader unknown, retry later"));
        }
    });
}

void BatchQueueHost::read_state(std::function<void(const api::Context&)> look) {
    with_newest(
        [this, look = std::move(look)](const Result<api::Context>& context) {
            look(context ? *context : server_.load()->context());
        },
        kConfirmationsMax
    );
}

Result<void> BatchQueueHost::check_leader() const {
    const ServerBackend* server = server_;
    if (server == nullptr) {
        return unavailable();
    }
    const LeaderAddress leader = server->leader();
    if (leader.self) {
        return {};
    }
    if (leader.address.empty()) {
        return fail(ErrorCode::NotLeader, "Not the leader. Leader unknown, retry later");
    }
    return fail(ErrorCode::NotLeader, "Not the leader. Try {}", leader.address);
}

/// Errors: as check_leader; Unavailable on a node that drains, whether it leads or not.
Result<void> BatchQueueHost::check_submission() const {
    const ServerBackend* server = server_;
    if (server != nullptr && server->is_draining()) {
        return fail(ErrorCode::Unavailable, "this node is draining and takes no new jobs");
    }
    return check_leader();
}

void BatchQueueHost::submit_job(
    batch_queue::SubmitJobRequest request, batch_queue::Reply<batch_queue::SubmitJobResponse> reply
) {
    if (const auto open = check_submission(); !open) {
        reply(std::unexpected(open.error()));
        return;
    }
    ServerBackend& server = *server_;
    const api::Context context = server.context();
    Rng rng = context.rng();
    const Uuid id = Uuid::random(rng);
    const auto job = api::batch_queue::make_job(submission_of(request), id, context);
    if (!job) {
        reply(std::unexpected(job.error()));
        return;
    }
    server.propose_or_refuse(
        api::batch_queue::submit_command(*job, context),
        [this, reply, id, at = context.wall, waits = !request.after.empty()](
            Result<api::Applied> applied
        ) {
            if (!applied || !applied->result) {
                reply(std::unexpected(applied ? applied->result.error() : applied.error()));
                return;
            }
            if (waits) {
                add_waiting(id.str());
            }
            reply(batch_queue::SubmitJobResponse{
                .job_id = id.str(), .created_at_ms = at.unix_ns / 1'000'000
            });
        }
    );
}

namespace {

/// Jobs in one call, and in one entry of the log.
constexpr std::size_t kJobsInOneCall = 10'000;
constexpr std::size_t kJobsAtOnce = 256;

/// What is carried from one entry of the log to the next.
struct Submission {
    batch_queue::SubmitJobsResponse response;
    batch_queue::Reply<batch_queue::SubmitJobsResponse> reply;
    std::vector<std::pair<std::size_t, model::Job>> jobs;
    std::size_t next{0};
};

void go_on(ServerBackend& server, std::shared_ptr<Submission> all) {
    if (all->next == all->jobs.size()) {
        all->reply(std::move(all->response));
        return;
    }
    const api::Context context = server.context();
    state::commands::JobBatchRegister command;
    const std::size_t first = all->next;
    for (; all->next < all->jobs.size() && command.jobs.size() < kJobsAtOnce; ++all->next) {
        command.jobs.push_back(
            api::batch_queue::registration(all->jobs[all->next].second, context, all->next)
        );
    }
    server.propose_or_refuse(
        state::make_command(command, context.wall, context.entropy[2]),
        [&server, all, first](Result<api::Applied> applied) {
            if (!applied || !applied->result) {
                const Error why = applied ? applied->result.error() : applied.error();
                for (std::size_t i = first; i < all->jobs.size(); ++i) {
                    all->response.results[all->jobs[i].first] = {.error = why.message};
                }
                all->next = all->jobs.size();
            }
            go_on(server, all);
        }
    );
}

}  // namespace

void BatchQueueHost::submit_jobs(
    batch_queue::SubmitJobsRequest request,
    batch_queue::Reply<batch_queue::SubmitJobsResponse> reply
) {
    if (const auto open = check_submission(); !open) {
        reply(std::unexpected(open.error()));
        return;
    }
    ServerBackend& server = *server_;
    const api::Context context = server.context();
    if (request.jobs.size() > kJobsInOneCall) {
        reply(fail(
            ErrorCode::InvalidArgument,
            "{} jobs in one call exceed the limit of {}",
            request.jobs.size(),
            kJobsInOneCall
        ));
        return;
    }
    auto all = std::make_shared<Submission>();
    all->reply = [this, reply, request](Result<batch_queue::SubmitJobsResponse> response) {
        for (std::size_t i = 0; response && i < request.jobs.size(); ++i) {
            const batch_queue::SubmitJobsResult& result = response->results[i];
            if (result.error.empty() && !request.jobs[i].after.empty()) {
                add_waiting(result.job_id);
            }
        }
        reply(std::move(response));
    };
    all->response.results.resize(request.jobs.size());
    Rng rng = context.rng();
    for (std::size_t i = 0; i < request.jobs.size(); ++i) {
        batch_queue::SubmitJobsResult& result = all->response.results[i];
        const Uuid id = Uuid::random(rng);
        auto job = api::batch_queue::make_job(submission_of(request.jobs[i]), id, context);
        if (!job) {
            result.error = job.error().message;
            continue;
        }
        result.job_id = id.str();
        result.created_at_ms = context.wall.unix_ns / 1'000'000;
        all->jobs.emplace_back(i, std::move(*job));
    }
    go_on(server, std::move(all));
}

void BatchQueueHost::cancel_job(
    batch_queue::CancelJobRequest request, batch_queue::Reply<batch_queue::CancelJobResponse> reply
) {
    if (const auto leads = check_leader(); !leads) {
        reply(std::unexpected(leads.error()));
        return;
    }
    with_newest(
        [this, id = request.job_id, reply](const Result<api::Context>& context) {
            const auto command = context ? api::batch_queue::cancel_command(id, *context)
                                         : std::unexpected(context.error());
            if (!command) {
                reply(std::unexpected(command.error()));
                return;
            }
            server_.load()->propose_or_refuse(*command, [reply, id](Result<api::Applied> applied) {
                if (!applied || !applied->result) {
                    reply(std::unexpected(applied ? applied->result.error() : applied.error()));
                    return;
                }
                reply(batch_queue::CancelJobResponse{
                    .success = true, .message = "job " + id + " cancelled"
                });
            });
        },
        kConfirmationsMax
    );
}

void BatchQueueHost::fetch_text(
    const api::batch_queue::JobView& job,
    std::string_view stream,
    std::function<void(Result<std::string>)> done
) {
    api_.load()->serve(
        api::batch_queue::output_request(job, stream),
        std::make_shared<SingleAnswer>(
            [done = std::move(done)](api::Response response) {
                done(api::batch_queue::output_answer(std::move(response)));
            },
            api::batch_queue::kOutputBytesMax
        )
    );
}

void BatchQueueHost::fetch_output(const api::batch_queue::JobView& job, OnOutput done) {
    if (job.alloc_id.is_nil()) {
        done(api::batch_queue::Output{});
        return;
    }
    auto take_output = [this, job, done = std::move(done)](Result<std::string> output) {
        if (!output) {
            done(std::unexpected(output.error()));
            return;
        }
        fetch_text(job, "stderr", [done, out = std::move(*output)](Result<std::string> error) {
            if (error) {
                done(api::batch_queue::Output{out, std::move(*error)});
            } else {
                done(std::unexpected(error.error()));
            }
        });
    };
    // A state that was confirmed comes on a thread of the log, which others wait for.
    loop_.must_post([this, job, take = std::move(take_output)]() mutable {
        fetch_text(job, "stdout", std::move(take));
    });
}

void BatchQueueHost::get_job_status(
    batch_queue::GetJobStatusRequest request,
    batch_queue::Reply<batch_queue::GetJobStatusResponse> reply
) {
    if (server_ == nullptr || api_ == nullptr) {
        reply(unavailable());
        return;
    }
    read_state([this, id = std::move(request.job_id), reply](const api::Context& context) {
        if (!context.state) {
            reply(unavailable());
            return;
        }
        const auto job = api::batch_queue::find_job(context.state, id);
        if (!job) {
            reply(std::unexpected(job.error()));
            return;
        }
        fetch_output(*job, [this, reply, view = *job](Result<api::batch_queue::Output> written) {
            const api::Context now = server_.load()->context();
            api::batch_queue::JobView shown = with_output(view, std::move(written), now.state);
            reply(batch_queue::GetJobStatusResponse{
                .job_id = std::move(shown.id),
                .status = status_of(shown.status),
                .output = std::move(shown.output),
                .error = std::move(shown.error),
                .assigned_worker = shown.assigned_worker,
                .executed_by = shown.executed_by,
                .exit_code = shown.exit_code,
                .created_at_ms = shown.created_at_ms,
                .completed_at_ms = shown.completed_at_ms,
                .http_status = shown.http_status,
                .waits_for = std::move(shown.waits_for)
            });
        });
    });
}

void BatchQueueHost::list_jobs(
    batch_queue::ListJobsRequest request, batch_queue::Reply<batch_queue::ListJobsResponse> reply
) {
    if (server_ == nullptr) {
        reply(unavailable());
        return;
    }
    read_state([request = std::move(request), reply](const api::Context& context) {
        if (!context.state) {
            reply(unavailable());
            return;
        }
        const auto page = api::batch_queue::list_jobs(
            context.state,
            {.page_size = request.page_size,
             .page_token = request.page_token,
             .status = static_cast<api::batch_queue::Status>(request.status_filter),
             .worker_id = request.worker_id_filter,
             .command_substring = request.command_filter,
             .created_after_ms = request.created_after_ms,
             .created_before_ms = request.created_before_ms}
        );
        if (!page) {
            reply(std::unexpected(page.error()));
            return;
        }
        batch_queue::ListJobsResponse response{
            .jobs = {}, .next_page_token = page->next_page_token, .total_count = page->total_count
        };
        for (const api::batch_queue::JobView& job : page->jobs) {
            response.jobs.push_back(info_of(job));
        }
        reply(std::move(response));
    });
}

void BatchQueueHost::stream_jobs(
    batch_queue::StreamJobsRequest request,
    batch_queue::Reply<std::vector<batch_queue::JobInfo>> reply
) {
    if (server_ == nullptr) {
        reply(unavailable());
        return;
    }
    read_state([wanted = request.status_filter, reply](const api::Context& context) {
        if (!context.state) {
            reply(unavailable());
            return;
        }
        api::batch_queue::ListFilter filter;
        filter.status = static_cast<api::batch_queue::Status>(wanted);
        std::vector<batch_queue::JobInfo> out;
        for (const api::batch_queue::JobView& job :
             api::batch_queue::all_jobs(context.state, filter)) {
            out.push_back(info_of(job));
        }
        reply(std::move(out));
    });
}

void BatchQueueHost::get_cluster_status(
    batch_queue::GetClusterStatusRequest,
    batch_queue::Reply<batch_queue::GetClusterStatusResponse> reply
) {
    if (server_ == nullptr) {
        reply(unavailable());
        return;
    }
    const api::ClusterView cluster = server_.load()->context().cluster;
    batch_queue::GetClusterStatusResponse response{
        .current_term = cluster.term.value, .leader_id = cluster.leader.value, .nodes = {}
    };
    for (const api::Peer& peer : cluster.peers) {
        response.nodes.push_back(
            {.node_id = peer.id.value, .address = peer.address, .is_alive = peer.alive}
        );
    }
    reply(std::move(response));
}

void BatchQueueHost::get_raft_log_entries(
    batch_queue::GetRaftLogEntriesRequest request,
    batch_queue::Reply<batch_queue::GetRaftLogEntriesResponse> reply
) {
    if (server_ == nullptr) {
        reply(unavailable());
        return;
    }
    ServerBackend& server = *server_;
    const api::Context context = server.context();
    const api::ClusterView& cluster = context.cluster;
    if (cluster.leader == raft::kNobody) {
        // Which entries count is not known.
        reply(fail(ErrorCode::Unavailable, "Leader unknown, please retry later"));
        return;
    }
    const Index first = std::max(Index(request.start_index), cluster.first_log_index);
    const std::uint32_t limit =
        request.limit == 0 ? kLogLinesDefault : std::min(request.limit, kLogLinesMax);
    batch_queue::GetRaftLogEntriesResponse head{
        .entries = {},
        .commit_index = cluster.commit_index.value,
        .last_log_index = cluster.last_log_index.value,
        .first_available_index = cluster.first_log_index.value
    };
    if (first > cluster.last_log_index) {
        reply(std::move(head));
        return;
    }
    server.server_call(
        {api::ReadLog{.first = first, .count = limit}},
        [reply, head, state = context.state](api::ServerAnswered answer) mutable {
            if (!answer.result) {
                reply(std::unexpected(answer.result.error()));
                return;
            }
            for (const api::LogLine& line : answer.log) {
                const batch_queue::RaftLogEntryInfo entry{
                    .index = line.index.value,
                    .term = line.term.value,
                    .command = {},
                    .is_committed = line.index.value <= head.commit_index
                };
                if (line.command.empty()) {
                    head.entries.push_back(entry);
                    continue;
                }
                // One of our entries may do for many jobs what the original's do one by one.
                for (const auto& done : api::batch_queue::describe(line.command, state)) {
                    head.entries.push_back(entry);
                    head.entries.back().command = command_of(done);
                }
            }
            reply(std::move(head));
        }
    );
}

void BatchQueueHost::await_leader(
    ServerId former,
    ServerId wanted,
    Instant until,
    batch_queue::Reply<batch_queue::TransferLeadershipResponse> reply
) {
    const ServerId leader = server_.load()->context().cluster.leader;
    const bool arrived =
        leader != raft::kNobody && (wanted == raft::kNobody ? leader != former : leader == wanted);
    if (arrived || io::now() >= until) {
        reply(batch_queue::TransferLeadershipResponse{
            .success = arrived,
            .message = arrived ? fmt::format("leadership transferred to node {}", leader)
                               : "leadership was not transferred in time",
            .new_leader_id = leader.value
        });
        return;
    }
    static_cast<void>(loop_.run_at(
        io::now() + kTransferPoll,
        [this, former, wanted, until, r = std::move(reply)]() mutable {
            await_leader(former, wanted, until, std::move(r));
        }
    ));
}

void BatchQueueHost::transfer_leadership(
    batch_queue::TransferLeadershipRequest request,
    batch_queue::Reply<batch_queue::TransferLeadershipResponse> reply
) {
    if (server_ == nullptr) {
        reply(unavailable());
        return;
    }
    ServerBackend& server = *server_;
    const api::ClusterView cluster = server.context().cluster;
    const ServerId wanted(request.target_node_id);
    if (wanted != raft::kNobody && cluster.peer(wanted) == nullptr) {
        reply(fail(ErrorCode::InvalidArgument, "node {} is not a member of this cluster", wanted));
        return;
    }
    const Instant until = io::now() + kTransferWait;
    const auto wait = [this, former = cluster.leader, wanted, until, reply] {
        loop_.must_post([this, former, wanted, until, reply] {
            await_leader(former, wanted, until, reply);
        });
    };
    const LeaderAddress leader = server.leader();
    if (leader.self) {
        if (wanted == cluster.self) {
            wait();
            return;
        }
        server.server_call(
            {api::TransferLeadership{.to = wanted}},
            [wait, reply](const api::ServerAnswered& answer) {
                if (answer.result) {
                    wait();
                } else {
                    reply(std::unexpected(answer.result.error()));
                }
            }
        );
        return;
    }
    if (leader.address.empty()) {
        reply(fail(ErrorCode::NotLeader, "Not the leader. Leader unknown, retry later"));
        return;
    }
    api::Request forwarded{.method = "PUT", .path = "/v1/operator/raft/transfer-leadership"};
    forwarded.raw_path = forwarded.path;
    forwarded.query.push_back({"id", wanted == raft::kNobody ? "any" : fmt::format("{}", wanted)});
    auto refused = std::make_shared<std::string>();
    server.forward(
        leader.address,
        forwarded,
        {.on_response =
             [refused](const api::Response& response) {
                 if (response.status != 200) {
                     *refused = response.body;
                 }
             },
         .on_head = [](const api::Response&) {},
         .on_data = [](const Bytes&) {},
         .on_done =
             [refused, wait, reply](const Result<void>& result) {
                 if (!result) {
                     reply(std::unexpected(result.error()));
                 } else if (!refused->empty()) {
                     reply(fail(ErrorCode::FailedPrecondition, "{}", *refused));
                 } else {
                     wait();
                 }
             }}
    );
}

// ---- draining

void BatchQueueHost::set_eligible(bool eligible, std::function<void(Result<api::Applied>)> done) {
    ServerBackend& server = *server_;
    const api::Context context = server.context();
    state::commands::NodeEligibilityUpdate command;
    command.node_id = context.agent->node_id;
    command.eligibility =
        eligible ? model::NodeEligibility::Eligible : model::NodeEligibility::Ineligible;
    model::NodeEvent event;
    event.message =
        eligible ? "Node marked as eligible for scheduling" : std::string(kDrainedEvent);
    event.subsystem = "Cluster";
    event.timestamp = context.wall;
    command.event = std::move(event);
    server.propose(state::make_command(command, context.wall, context.entropy[2]), std::move(done));
}

/// Until none of the queue's jobs runs on this node any more.
void BatchQueueHost::await_idle(Instant until, const std::function<void()>& done) {
    const api::Context context = server_.load()->context();
    bool is_busy = false;
    if (context.state) {
        for (const state::AllocView alloc : context.state.allocs_of_node(context.agent->node_id)) {
            is_busy |=
                !alloc.client_terminal() &&
                alloc.job().meta.find(api::batch_queue::kMetaCommand) != alloc.job().meta.end();
        }
    }
    if (!is_busy || io::now() >= until) {
        done();
        return;
    }
    static_cast<void>(loop_.run_at(io::now() + kDrainPoll, [this, until, done] {
        await_idle(until, done);
    }));
}

// First nothing new comes, then what runs ends, then somebody else leads; until then this server
// goes on leading, and refuses new jobs.
void BatchQueueHost::drain_node(
    batch_queue::DrainNodeRequest, batch_queue::Reply<batch_queue::DrainNodeResponse> reply
) {
    if (server_ == nullptr) {
        reply(unavailable());
        return;
    }
    server_.load()->set_draining();
    const auto hand_over = [this, reply] {
        server_.load()->server_call(
            {api::DrainServer{}},
            [reply](const api::ServerAnswered& answer) {
                if (answer.result) {
                    reply(batch_queue::DrainNodeResponse{.success = true, .message = "node drained"}
                    );
                } else {
                    reply(batch_queue::DrainNodeResponse{
                        .success = false, .message = answer.result.error().message
                    });
                }
            }
        );
    };
    set_eligible(false, [this, hand_over](const Result<api::Applied>&) {
        // A server without a node has nothing to wait for.
        loop_.must_post([this, hand_over] { await_idle(io::now() + kDrainWait, hand_over); });
    });
}

/// The state remembers that the node takes nothing new; a drain lasts only as long as the process.
void BatchQueueHost::end_last_drain(int tries) {
    static_cast<void>(loop_.run_at(io::now() + kReturnPoll, [this, tries] {
        const api::Context context = server_.load()->context();
        const model::Node* node = context.state && context.agent != nullptr
                                      ? context.state.node(context.agent->node_id)
                                      : nullptr;
        if (node == nullptr || context.cluster.leader == raft::kNobody) {
            if (tries > 1) {
                end_last_drain(tries - 1);
            }
            return;
        }
        const bool is_ours = std::ranges::any_of(node->events, [](const model::NodeEvent& event) {
            return event.message == kDrainedEvent;
        });
        if (is_ours && node->scheduling_eligibility == model::NodeEligibility::Ineligible &&
            !server_.load()->is_draining()) {
            set_eligible(true, [](const Result<api::Applied>&) {});
        }
    }));
}

void BatchQueueHost::get_job_output(
    batch_queue::GetJobOutputRequest request,
    batch_queue::Reply<batch_queue::GetJobOutputResponse> reply
) {
    if (server_ == nullptr || api_ == nullptr) {
        reply(unavailable());
        return;
    }
    read_state([this, id = std::move(request.job_id), reply](const api::Context& context) {
        if (!context.state) {
            reply(unavailable());
            return;
        }
        const auto job = api::batch_queue::find_job(context.state, id);
        if (!job && job.error().code == ErrorCode::NotFound) {
            reply(batch_queue::GetJobOutputResponse{
                .job_id = id, .output = {}, .error = {}, .found = false
            });
            return;
        }
        if (!job) {
            reply(std::unexpected(job.error()));
            return;
        }
        fetch_output(*job, [reply, id = job->id](Result<api::batch_queue::Output> written) {
            if (!written) {
                reply(std::unexpected(written.error()));
                return;
            }
            reply(batch_queue::GetJobOutputResponse{
                .job_id = id,
                .output = std::move(written->output),
                .error = std::move(written->error),
                .found = true
            });
        });
    });
}

// Nodes report through their own sessions; the batch queue's internal reports are answered and
// change nothing.
void BatchQueueHost::worker_heartbeat(
    batch_queue::WorkerHeartbeatRequest,
    batch_queue::Reply<batch_queue::WorkerHeartbeatResponse> reply
) {
    reply(batch_queue::WorkerHeartbeatResponse{});
}
void BatchQueueHost::forward_job_status(
    batch_queue::ForwardJobStatusRequest,
    batch_queue::Reply<batch_queue::ForwardJobStatusResponse> reply
) {
    reply(batch_queue::ForwardJobStatusResponse{});
}

}  // namespace nl::agent
