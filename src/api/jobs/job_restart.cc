// Starts, reads, resumes and cancels job restarts, which the leader runs
// (server/updates/restarts.h). In Nomad, the CLI restarts each allocation, and stops when its
// terminal is closed.
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/jobs/job_handlers.h"
#include "api/routes.h"
#include "api/status.h"
#include "model/allocation/instance_data.h"
#include "model/answers/overview.h"
#include "server/updates/restarts.h"
#include "state/commands/eval.h"
#include "wire/json.h"

#include <tuple>

namespace nl::api {
namespace {

using RestartsInMemory = std::vector<std::shared_ptr<const model::Evaluation>>;

/// Selects a job's restart by its evaluation, or else the newest, preferring one that is pending.
struct RestartChoice {
    std::string namespace_;
    std::string job;
    std::string eval;

    RestartChoice(const Request& request, const PathValues& path)
        : namespace_(namespace_of(request)), job(path[0]), eval(text_param(request, "eval_id")) {}

    /// Returns null if none exists, or it was garbage-collected.
    const model::Evaluation* find(const Context& c, const RestartsInMemory& in_memory) const {
        const model::Evaluation* out = nullptr;
        const auto rank = [](const model::Evaluation& one) {
            return std::tuple(one.status == model::EvalStatus::Pending, one.create_index);
        };
        const auto consider = [&](const model::Evaluation& one) {
            if (server::is_restart(one) && (eval.empty() || one.id.str() == eval) &&
                (out == nullptr || rank(one) > rank(*out))) {
                out = &one;
            }
        };
        for (const auto& one : in_memory) {
            const model::Evaluation* stored = c.state.eval(one->id);
            if (stored == nullptr || stored->status == one->status) {
                consider(*one);
            }
        }
        for (const model::Evaluation& one : c.state.evals_of_job(namespace_, job)) {
            consider(one);
        }
        return out;
    }
};

model::JobRestart restart_view(const Context& c, const model::Evaluation& eval) {
    model::JobRestart out{
        .eval_id = eval.id,
        .status = std::string(model::to_string(eval.status)),
        .status_description = eval.status_description,
        .total = server::restart_total(eval),
        .begin_time = eval.create_time,
        .record = eval.restart ? *eval.restart : model::RestartRecord{}
    };
    if (eval.status != model::EvalStatus::Complete) {
        out.left = std::max<std::int64_t>(out.total - std::ssize(out.record.steps), 0);
    }
    const auto lacked_room = [&](const model::RestartStep& step) {
        const auto alloc = c.state.alloc(step.alloc_id);
        const auto* record = alloc ? alloc->details().replacement.get() : nullptr;
        return record != nullptr && record->owner_id == eval.id && !alloc->canary() &&
               record->order == model::ReplacementOrder::StopFirst &&
               model::starts_successor_first(alloc->job(), alloc->group());
    };
    if (eval.status == model::EvalStatus::Pending &&
        std::ranges::any_of(out.record.steps, lacked_room)) {
        out.status_description +=
            ". No node has room for a successor, so each allocation stops first";
    }
    return out;
}

Outcome get_restart(const Request& request, const PathValues& path, const Context&) {
    const RestartChoice choice(request, path);
    // A stale read on a follower gets no answer from the leader, and shows what the state has.
    return ask_servers(
        {AskRestarts{choice.namespace_, choice.job}},
        [choice, request](const Context& context, const ServerAnswered& reply) -> Outcome {
            if (const auto* eval = choice.find(context, reply.restarts);
                eval != nullptr && eval != context.state.eval(eval->id)) {
                return json_response(wire::to_json(restart_view(context, *eval)));
            }
            return read(
                request,
                context,
                [choice](const Context& c, const ReadOptions&) -> Result<Look> {
                    const auto* eval = choice.find(c, {});
                    if (eval == nullptr) {
                        return missing(c, TableId::Evals, "the job is not being restarted");
                    }
                    return Look{
                        json_response(wire::to_json(restart_view(c, *eval))),
                        c.state.table_index({TableId::Evals, TableId::Allocs}),
                        {state::watch_of_job(TableId::Evals, choice.namespace_, choice.job),
                         state::watch_of_job(TableId::Allocs, choice.namespace_, choice.job)},
                        {}
                    };
                }
            );
        }
    );
}

Outcome store_restart(const Context& context, const model::Evaluation& eval) {
    if (auto stored = server::stored_restart(context.state, eval)) {
        return propose(
            state::commands::EvalUpsert{{std::move(*stored)}},
            context,
            [eval](const Context& c, const Applied& applied) -> Outcome {
                return write_response(wire::to_json(restart_view(c, eval)), applied.index);
            }
        );
    }
    return ask_servers(
        {AskRestarts{eval.namespace_, eval.job_id, std::make_shared<const model::Evaluation>(eval)}
        },
        [eval](const Context& c, const ServerAnswered& reply) -> Outcome {
            NL_TRY_VOID(reply.result);
            return write_response(wire::to_json(restart_view(c, eval)), c.state.index());
        }
    );
}

Outcome start_restart(
    const Request& request,
    const PathValues& path,
    const Context& context,
    const model::RestartOptions& options
) {
    const auto job = context.state.job(namespace_of(request), path[0]);
    if (job == nullptr) {
        return text_response(404, "job not found");
    }
    const bool is_rolling = options.method == model::RestartMethod::Rolling;
    for (const model::Evaluation& other : context.state.evals_of_job(job->namespace_, job->id)) {
        if (is_rolling && server::is_rolling_restart(other) &&
            other.status == model::EvalStatus::Pending) {
            return text_response(
                409,
                fmt::format(
                    "job \"{}\" is already being restarted (evaluation {})", job->id, other.id
                )
            );
        }
    }
    model::Evaluation eval =
        server::restart_evaluation(context.state, *job, new_id(context), context.wall, options);
    if (server::restart_total(eval) > 0) {
        return store_restart(context, eval);
    }
    if (is_rolling) {
        return text_response(
            400, fmt::format("job \"{}\" has no running allocations to restart", job->id)
        );
    }
    // The restart ends at once, so nothing has to be stored.
    eval.status_description =
        job->stop
            ? ""
            : server::describe_dead_instances(eval, server::InstanceHistories(context.state, *job));
    eval.status =
        eval.status_description.empty() ? model::EvalStatus::Complete : model::EvalStatus::Failed;
    return write_response(wire::to_json(restart_view(context, eval)), context.state.index());
}

Outcome start_rolling_restart(
    const Request& request, const PathValues& path, const Context& context
) {
    return start_restart(request, path, context, {});
}

Outcome start_restart_with_options(
    const Request& request, const PathValues& path, const Context& context
) {
    NL_TRY(const Value body, body_object(request));
    const auto options = wire::from_value<model::RestartOptions>(body);
    if (!options) {
        return text_response(400, "invalid options of a restart: " + options.error().message);
    }
    const bool is_in_place = options->method == model::RestartMethod::InPlace;
    if (options->batch_size < 0 || options->batch_wait < Duration{} ||
        (options->is_percentage && options->batch_size == 0)) {
        return text_response(400, "BatchSize and BatchWait must be positive");
    }
    if (!options->tasks.empty() && (options->all_tasks || !is_in_place)) {
        return text_response(400, "Tasks needs the method \"in-place\", and excludes AllTasks");
    }
    if (options->method == model::RestartMethod::Rolling && *options != model::RestartOptions{}) {
        return text_response(400, "the method \"rolling\" takes no other options");
    }
    return start_restart(request, path, context, *options);
}

/// Stores a pending restart after `change`, which may refuse.
Outcome change_restart(
    const RestartChoice& choice, std::function<Result<void>(model::Evaluation&)> change
) {
    return ask_servers(
        {AskRestarts{choice.namespace_, choice.job}},
        [choice,
         change = std::move(change)](const Context& c, const ServerAnswered& reply) -> Outcome {
            NL_TRY_VOID(reply.result);
            const auto* found = choice.find(c, reply.restarts);
            if (found == nullptr || found->status != model::EvalStatus::Pending) {
                return text_response(404, "the job is not being restarted");
            }
            model::Evaluation eval = *found;
            if (const auto changed = change(eval); !changed) {
                return text_response(409, changed.error().message);
            }
            return store_restart(c, eval);
        }
    );
}

Outcome cancel_job_restart(const Request& request, const PathValues& path, const Context&) {
    return change_restart({request, path}, [](model::Evaluation& eval) -> Result<void> {
        eval.status = model::EvalStatus::Canceled;
        eval.status_description = "The restart was stopped by a user";
        return {};
    });
}

Outcome resume_job_restart(const Request& request, const PathValues& path, const Context&) {
    NL_TRY(const Value body, optional_body(request));
    const std::optional<std::int64_t> wait = int_member(body, "BatchWait");
    return change_restart({request, path}, [wait](model::Evaluation& eval) -> Result<void> {
        if (!eval.restart || !eval.restart->paused) {
            return fail(ErrorCode::Conflict, "the restart is not paused");
        }
        server::resume_restart(*eval.restart);
        eval.status_description = server::describe_restart(*eval.restart);
        if (wait) {
            eval.restart->options.batch_wait = Duration{std::max<std::int64_t>(*wait, 0)};
            eval.restart->options.pause_after_batch = false;
        }
        return {};
    });
}

constexpr Route kJobRestartRoutes[] = {
    {{kGet, "/v1/job/{id*}/restart", Where::Server, "ns:read-job", "eval_id"},
     "Read the progress of a job restart.",
     get_restart,
     {.answer = "JobRestart"}},
    {{kPut, "/v1/job/{id*}/restart", Where::Leader, "ns:alloc-lifecycle", ""},
     "Replace a job's allocations, a few at a time.",
     start_rolling_restart,
     {.answer = "JobRestart"}},
    {{kDelete, "/v1/job/{id*}/restart", Where::Leader, "ns:alloc-lifecycle", "eval_id"},
     "Cancel a restart. Allocations that were not replaced keep running.",
     cancel_job_restart},
    // A leader of release 0.7.0 would ignore options on the route above, and replace everything.
    {{kPut, "/v1/job/{id*}/restart/start", Where::Leader, "ns:alloc-lifecycle", ""},
     "Restart a job's allocations in batches, in place or by replacement.",
     start_restart_with_options,
     {.body = "RestartOptions", .answer = "JobRestart"}},
    {{kPut, "/v1/job/{id*}/restart/resume", Where::Leader, "ns:alloc-lifecycle", "eval_id"},
     "Let a paused restart go on.",
     resume_job_restart,
     {.body = "?{BatchWait:integer}", .answer = "JobRestart"}},
};

}  // namespace

std::span<const Route> job_restart_routes() {
    return kJobRestartRoutes;
}

}  // namespace nl::api
