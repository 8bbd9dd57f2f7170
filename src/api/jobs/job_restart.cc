// Server-side job restarts (server/updates/restarts.h). In Nomad, the CLI restarts each allocation,
// and stops when its terminal is closed.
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

namespace nl::api {
namespace {

/// Returns the latest restart evaluation, or null if none exists or it was garbage-collected.
const model::Evaluation* newest_restart(
    const Context& c, const std::string& ns, const std::string& id
) {
    const model::Evaluation* out = nullptr;
    for (const model::Evaluation& eval : c.state.evals_of_job(ns, id)) {
        const bool is_pending = eval.status == model::EvalStatus::Pending;
        const bool newer = out == nullptr || eval.create_index > out->create_index;
        if (server::is_restart(eval) &&
            (newer || (is_pending && out->status != model::EvalStatus::Pending))) {
            out = &eval;
        }
    }
    return out;
}

model::JobRestart restart_view(const Context& c, const model::Evaluation& eval) {
    model::JobRestart out;
    out.eval_id = eval.id;
    out.status = model::to_string(eval.status);
    out.status_description = eval.status_description;
    if (eval.status == model::EvalStatus::Pending) {
        const std::string wait = server::describe_restart_wait(c.state, eval, c.wall);
        out.status_description = wait.empty() ? out.status_description : wait;
    }
    out.begin_time = eval.create_time;
    if (eval.plan_annotations) {
        for (const auto& [group, updates] : eval.plan_annotations->desired_tg_updates) {
            out.total += updates.migrate;
        }
    }
    bool stops_first = false;
    for (const state::AllocView alloc : c.state.allocs_of_job(eval.namespace_, eval.job_id)) {
        const bool old = alloc.create_index() < eval.create_index;
        if (old && !alloc.terminal() &&
            !alloc.details().desired_transition.migrate.value_or(false)) {
            ++out.left;
        }
        const auto& record = alloc.details().replacement;
        const bool lacked_room = record && record->owner_id == eval.id && !alloc.canary() &&
                                 record->order == model::ReplacementOrder::StopFirst &&
                                 model::starts_successor_first(alloc.job(), alloc.group());
        stops_first = stops_first || lacked_room;
    }
    if (stops_first && eval.status == model::EvalStatus::Pending) {
        const bool waits = out.status_description != eval.status_description;
        out.status_description = (waits ? out.status_description + ". " : "") +
                                 "No node has room for a successor, so each allocation stops first";
    }
    return out;
}

Result<Look> get_restart(const Context& c, const Query& query) {
    const auto* eval = newest_restart(c, query.ns, query.id);
    if (eval == nullptr) {
        return missing(c, TableId::Evals, "the job is not being restarted");
    }
    return Look{
        json_response(wire::to_json(restart_view(c, *eval))),
        c.state.table_index({TableId::Evals, TableId::Allocs}),
        {state::watch_of_job(TableId::Evals, query.ns, query.id),
         state::watch_of_job(TableId::Allocs, query.ns, query.id)},
        {}
    };
}

Answering restart_responder(const Uuid& id) {
    return [id](const Context& c, const Applied& applied) -> Outcome {
        const auto* eval = c.state.eval(id);
        return write_response(
            wire::to_json(eval != nullptr ? restart_view(c, *eval) : model::JobRestart{}),
            applied.index
        );
    };
}

Outcome start_job_restart(const Request& request, const PathValues& path, const Context& context) {
    const auto job = context.state.job(namespace_of(request), path[0]);
    if (job == nullptr) {
        return text_response(404, "job not found");
    }
    const auto* in_progress = newest_restart(context, job->namespace_, job->id);
    if (in_progress != nullptr && in_progress->status == model::EvalStatus::Pending) {
        return text_response(
            409,
            fmt::format(
                "job \"{}\" is already being restarted (evaluation {})", job->id, in_progress->id
            )
        );
    }
    model::Evaluation eval =
        server::restart_evaluation(context.state, *job, new_id(context), context.wall);
    if (job->stop || eval.plan_annotations->desired_tg_updates.empty()) {
        return text_response(
            400, fmt::format("job \"{}\" has no running allocations to restart", job->id)
        );
    }
    const Uuid id = eval.id;
    return propose(state::commands::EvalUpsert{{std::move(eval)}}, context, restart_responder(id));
}

Outcome cancel_job_restart(const Request& request, const PathValues& path, const Context& context) {
    const auto* eval = newest_restart(context, namespace_of(request), path[0]);
    if (eval == nullptr || eval->status != model::EvalStatus::Pending) {
        return text_response(404, "the job is not being restarted");
    }
    model::Evaluation ended = *eval;
    ended.status = model::EvalStatus::Canceled;
    ended.status_description = "The restart was stopped by a user";
    ended.modify_time = context.wall.unix_ns;
    const Uuid id = ended.id;
    return propose(state::commands::EvalUpsert{{std::move(ended)}}, context, restart_responder(id));
}

constexpr Route kJobRestartRoutes[] = {
    {{kGet, "/v1/job/{id*}/restart", Where::Server, "ns:read-job", ""},
     "Read the progress of a job restart.",
     reads<get_restart>,
     {.answer = "JobRestart"}},
    {{kPut, "/v1/job/{id*}/restart", Where::Leader, "ns:alloc-lifecycle", ""},
     "Replace a job's allocations, a few at a time.",
     start_job_restart,
     {.answer = "JobRestart"}},
    {{kDelete, "/v1/job/{id*}/restart", Where::Leader, "ns:alloc-lifecycle", ""},
     "Cancel a restart. Allocations that were not replaced keep running.",
     cancel_job_restart},
};

}  // namespace

std::span<const Route> job_restart_routes() {
    return kJobRestartRoutes;
}

}  // namespace nl::api
