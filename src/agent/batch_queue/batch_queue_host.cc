#include "agent/batch_queue/batch_queue_host.h"

#include "agent/http/buffered_response.h"
#include "api/batch_queue/batch_queue_payload.h"
#include "api/handling/backlog.h"
#include "io/clock.h"
#include "state/commands/job.h"

#include <utility>
#include <vector>

namespace nl::agent {
namespace {

/// A read whose confirmation has run out each time is given up.
constexpr int kConfirmationsMax = 5;
/// Jobs in one call, and in one entry of the log.
constexpr std::size_t kJobsInOneCall = 10'000;
constexpr std::size_t kJobsAtOnce = 256;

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

void BatchQueueHost::attach(ServerBackend& server, ApiPump& pump, AuditMiddleware* audit) {
    api_ = &pump;
    audit_ = audit;
    servers_ = std::make_unique<QueueServers>(server, loop_);
    waiting_ = std::make_unique<WaitingJobs>(server, loop_);
    server_ = &server;
}

void BatchQueueHost::admit(
    const std::function<batch_queue::CallInfo()>& describe, batch_queue::GoOn go_on
) {
    if (server_ == nullptr) {
        go_on(unavailable());
    } else if (AuditMiddleware* const audit = audit_) {
        audit->serve(describe(), std::move(go_on));
    } else {
        go_on(batch_queue::CallEnded{});
    }
}

// ---- writes

Result<void> BatchQueueHost::check_submission() const {
    if (server().is_draining()) {
        return fail(ErrorCode::Unavailable, "this node is draining and does not accept new jobs");
    }
    return check_leader(server().leader());
}

void BatchQueueHost::write(const state::Command& command, std::function<void(Result<void>)> done) {
    server().propose_or_reject(
        command,
        [done = std::move(done)](const Result<api::Applied>& applied) {
            done(applied ? applied->result : std::unexpected(applied.error()));
        }
    );
}

void BatchQueueHost::submit_job(
    batch_queue::SubmitJobRequest request, batch_queue::Reply<batch_queue::SubmitJobResponse> reply
) {
    if (const auto open = check_submission(); !open) {
        reply(std::unexpected(open.error()));
        return;
    }
    const api::Context context = server().context();
    Rng rng = context.rng();
    const auto job = batch_queue::make_job(request, Uuid::random(rng), context);
    if (!job) {
        reply(std::unexpected(job.error()));
        return;
    }
    const batch_queue::SubmitJobResponse response{
        .job_id = job->id, .created_at_ms = context.wall.unix_ns / 1'000'000
    };
    write(
        batch_queue::submit_command(*job, context),
        [this, reply, response, waits = !request.after.empty()](const Result<void>& written) {
            if (!written) {
                reply(std::unexpected(written.error()));
                return;
            }
            if (waits) {
                waiting_->add(response.job_id);
            }
            reply(response);
        }
    );
}

/// What is carried from one entry of the log to the next.
struct BatchQueueHost::Submission {
    batch_queue::SubmitJobsResponse response;
    batch_queue::Reply<batch_queue::SubmitJobsResponse> reply;
    /// Those that could be made, each with its place in the response.
    std::vector<std::pair<std::size_t, model::Job>> jobs;
    std::size_t next{0};
};

void BatchQueueHost::submit_jobs(
    batch_queue::SubmitJobsRequest request,
    batch_queue::Reply<batch_queue::SubmitJobsResponse> reply
) {
    if (const auto open = check_submission(); !open) {
        reply(std::unexpected(open.error()));
        return;
    }
    const api::Context context = server().context();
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
    all->reply = std::move(reply);
    all->response.results.resize(request.jobs.size());
    Rng rng = context.rng();
    for (std::size_t i = 0; i < request.jobs.size(); ++i) {
        batch_queue::SubmitJobsResult& result = all->response.results[i];
        const Uuid id = Uuid::random(rng);
        auto job = batch_queue::make_job(request.jobs[i], id, context);
        if (!job) {
            result.error = job.error().message;
            continue;
        }
        if (const auto room = api::check_backlog(*job, context, all->jobs.size()); !room) {
            result.error = room.error().message;
            continue;
        }
        // The queue starts the jobs of one request in the order of their submit times.
        job->submit_time += static_cast<std::int64_t>(i);
        result.job_id = id.str();
        result.created_at_ms = context.wall.unix_ns / 1'000'000;
        all->jobs.emplace_back(i, std::move(*job));
    }
    submit_rest(all);
}

void BatchQueueHost::submit_rest(const std::shared_ptr<Submission>& all) {
    if (all->next == all->jobs.size()) {
        for (const auto& [place, job] : all->jobs) {
            if (all->response.results[place].error.empty() &&
                job.meta.contains(batch_queue::kMetaAfter)) {
                waiting_->add(job.id);
            }
        }
        all->reply(std::move(all->response));
        return;
    }
    const api::Context context = server().context();
    state::commands::JobBatchRegister command;
    const std::size_t first = all->next;
    for (; all->next < all->jobs.size() && command.jobs.size() < kJobsAtOnce; ++all->next) {
        command.jobs.push_back(
            batch_queue::registration(all->jobs[all->next].second, context, all->next)
        );
    }
    const auto go_on = [this, all, first](const Result<void>& written) {
        if (!written) {
            for (std::size_t i = first; i < all->jobs.size(); ++i) {
                all->response.results[all->jobs[i].first] = {.error = written.error().message};
            }
            all->next = all->jobs.size();
        }
        submit_rest(all);
    };
    write(state::make_command(command, context.wall, context.entropy[2]), go_on);
}

void BatchQueueHost::cancel_job(
    batch_queue::CancelJobRequest request, batch_queue::Reply<batch_queue::CancelJobResponse> reply
) {
    if (const auto leads = check_leader(server().leader()); !leads) {
        reply(std::unexpected(leads.error()));
        return;
    }
    const auto cancel = [this, id = request.job_id, reply](const Result<api::Context>& context) {
        const auto command =
            context ? batch_queue::cancel_command(id, *context) : std::unexpected(context.error());
        if (!command) {
            reply(std::unexpected(command.error()));
            return;
        }
        write(*command, [reply, id](const Result<void>& written) {
            if (written) {
                reply(batch_queue::CancelJobResponse{
                    .success = true, .message = "job " + id + " cancelled"
                });
            } else {
                reply(std::unexpected(written.error()));
            }
        });
    };
    with_newest(cancel, kConfirmationsMax);
}

// ---- reads

void BatchQueueHost::with_newest(std::function<void(Result<api::Context>)> look, int tries) {
    if (server().holds_newest()) {
        look(server().context());
        return;
    }
    server().confirm_read([this, look = std::move(look), tries](Result<Instant> until) {
        if (!until) {
            look(std::unexpected(until.error()));
            return;
        }
        api::Context confirmed = server().context();
        if (io::now() < *until) {
            look(std::move(confirmed));
        } else if (tries > 1) {
            with_newest(look, tries - 1);
        } else {
            look(fail(ErrorCode::NotLeader, "Not the leader. Leader unknown, retry later"));
        }
    });
}

void BatchQueueHost::read_state(std::function<void(Result<state::Snapshot>)> look) {
    const auto pass_on = [this, look = std::move(look)](const Result<api::Context>& context) {
        const state::Snapshot state = context ? context->state : server().context().state;
        look(state ? Result<state::Snapshot>(state) : unavailable());
    };
    with_newest(pass_on, kConfirmationsMax);
}

void BatchQueueHost::read_job(
    std::string id, std::function<void(Result<batch_queue::JobView>)> look
) {
    read_state([id = std::move(id), look = std::move(look)](const Result<state::Snapshot>& state) {
        look(state ? batch_queue::find_job(*state, id) : std::unexpected(state.error()));
    });
}

void BatchQueueHost::fetch_text(
    const batch_queue::JobView& job,
    std::string_view stream,
    std::function<void(Result<std::string>)> done
) {
    api_.load()->serve(
        batch_queue::output_request(job, stream),
        std::make_shared<BufferedResponse>(
            [done = std::move(done)](api::Response response) {
                done(batch_queue::output_answer(std::move(response)));
            },
            batch_queue::kOutputBytesMax
        )
    );
}

void BatchQueueHost::fetch_output(
    const batch_queue::JobView& job, std::function<void(Result<batch_queue::Output>)> done
) {
    if (job.alloc_id.is_nil()) {
        done(batch_queue::Output{});
        return;
    }
    auto take_output = [this, job, done = std::move(done)](Result<std::string> output) {
        if (!output) {
            done(std::unexpected(output.error()));
            return;
        }
        fetch_text(job, "stderr", [done, out = std::move(*output)](Result<std::string> error) {
            if (error) {
                done(batch_queue::Output{out, std::move(*error)});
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
    read_job(std::move(request.job_id), [this, reply](const Result<batch_queue::JobView>& job) {
        if (!job) {
            reply(std::unexpected(job.error()));
            return;
        }
        fetch_output(*job, [this, reply, view = *job](Result<batch_queue::Output> written) {
            reply(with_output(view, std::move(written), server().context().state));
        });
    });
}

void BatchQueueHost::get_job_output(
    batch_queue::GetJobOutputRequest request,
    batch_queue::Reply<batch_queue::GetJobOutputResponse> reply
) {
    read_job(
        request.job_id,
        [this, id = request.job_id, reply](const Result<batch_queue::JobView>& job) {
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
            fetch_output(*job, [reply, id = job->job_id](Result<batch_queue::Output> written) {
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
        }
    );
}

void BatchQueueHost::list_jobs(
    batch_queue::ListJobsRequest request, batch_queue::Reply<batch_queue::ListJobsResponse> reply
) {
    read_state([request = std::move(request), reply](const Result<state::Snapshot>& state) {
        reply(state ? batch_queue::list_jobs(*state, request) : std::unexpected(state.error()));
    });
}

void BatchQueueHost::stream_jobs(
    batch_queue::StreamJobsRequest request,
    batch_queue::Reply<std::vector<batch_queue::JobInfo>> reply
) {
    read_state([request, reply](const Result<state::Snapshot>& state) {
        if (state) {
            reply(batch_queue::stream_jobs(*state, request));
        } else {
            reply(std::unexpected(state.error()));
        }
    });
}

// ---- the servers

void BatchQueueHost::get_cluster_status(
    batch_queue::GetClusterStatusRequest,
    batch_queue::Reply<batch_queue::GetClusterStatusResponse> reply
) {
    reply(servers_->cluster_status());
}

void BatchQueueHost::get_raft_log_entries(
    batch_queue::GetRaftLogEntriesRequest request,
    batch_queue::Reply<batch_queue::GetRaftLogEntriesResponse> reply
) {
    servers_->read_log(request, std::move(reply));
}

void BatchQueueHost::transfer_leadership(
    batch_queue::TransferLeadershipRequest request,
    batch_queue::Reply<batch_queue::TransferLeadershipResponse> reply
) {
    servers_->transfer_leadership(ServerId(request.target_node_id), reply);
}

void BatchQueueHost::drain_node(
    batch_queue::DrainNodeRequest, batch_queue::Reply<batch_queue::DrainNodeResponse> reply
) {
    servers_->drain(reply);
}

}  // namespace nl::agent
