// Changes the time limit of a job that runs as its submitter, and nothing else of it.
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/sentinel_admission.h"
#include "api/handling/writing.h"
#include "api/runs/submissions.h"
#include "api/status.h"
#include "model/runs/submission.h"
#include "model/runs/submitter.h"
#include "server/evals/queue_report.h"
#include "state/commands/job.h"

namespace nl::api {
namespace {

constexpr Duration kSubmissionTimeLimitMax = hours(100 * 365 * 24);

/// An owner may always lower a limit, also one that an administrator has set above the team's.
bool is_extension_by_owner(Duration wanted, const model::Job& old, const Context& context) {
    const Duration current = old.task_groups.front().max_run_duration.value_or(Duration{});
    const bool is_lower = current.ns == 0 || (wanted.ns > 0 && wanted <= current);
    return !is_lower && !may_manage(context);
}

Result<void> check_owner_may_extend(
    const model::Job& job, const model::Job& old, const Context& context
) {
    const Duration longest = context.state.cluster_meta().team_max_run_time;
    const Duration wanted = job.task_groups.front().max_run_duration.value_or(Duration{});
    const bool is_limited = model::is_member_namespace(job.namespace_) && longest.ns > 0;
    if (is_limited && (wanted.ns == 0 || wanted > longest)) {
        return fail(
            ErrorCode::InvalidArgument,
            "the team's longest run time is {}: ask an administrator for more",
            to_string(longest)
        );
    }
    NL_TRY_VOID(admit_job(job, &old, false, context));
    return {};
}

}  // namespace

Outcome set_submission_time_limit(
    const Request& request, const PathValues& path, const Context& context
) {
    const auto old = context.state.job(namespace_of(request), path[0]);
    if (old == nullptr) {
        return text_response(404, "job not found");
    }
    if (!model::submission_of(*old).runs_as_submitter) {
        return text_response(400, "only a job that runs as its submitter can be changed this way");
    }
    if (old->stop || old->status == "dead") {
        return text_response(400, "the job has ended");
    }
    NL_TRY(const Value body, body_object(request));
    const Duration wanted{int_member(body, "MaxRunDuration").value_or(-1)};
    if (wanted.ns != 0 && (wanted < seconds(1) || wanted > kSubmissionTimeLimitMax)) {
        return text_response(
            400, "MaxRunDuration must be from one second to 100 years, or 0 for no limit"
        );
    }
    model::Job job = *old;
    job.task_groups.front().max_run_duration = wanted.ns > 0 ? std::optional(wanted) : std::nullopt;
    const bool is_extension = is_extension_by_owner(wanted, *old, context);
    if (is_extension) {
        NL_TRY_VOID(check_owner_may_extend(job, *old, context));
    }
    commands::JobRegister command;
    // The queue plans with the limit.
    command.eval = new_eval(job, "job-register", context);
    command.job = std::make_shared<const model::Job>(std::move(job));
    command.enforce_index = true;
    command.check_index = old->job_modify_index;
    command.changes_time_limit = true;
    const auto write = [command](const Context& now) {
        return propose(command, now, [](const Context&, const Applied& applied) -> Outcome {
            return write_response("{}", applied.index);
        });
    };
    // Without a team, the waiting jobs are the caller's own.
    if (!is_extension || !model::is_member_namespace(old->namespace_)) {
        return write(context);
    }
    auto query = std::make_shared<server::QueueQuery>();
    query->extension =
        server::ProposedExtension{old->namespace_, old->id, wanted, context.now, context.wall};
    return ask_servers(
        {ReadQueue{std::move(query)}},
        [write](const Context& now, const ServerAnswered& reply) -> Outcome {
            NL_TRY_VOID(reply.result);
            if (reply.queue != nullptr && reply.queue->extension_delays_holder) {
                return text_response(
                    400,
                    "that time limit would delay a waiting job for which room is kept: choose one "
                    "that ends before the start that `squeue --start` shows, or ask an "
                    "administrator"
                );
            }
            return write(now);
        }
    );
}

}  // namespace nl::api
