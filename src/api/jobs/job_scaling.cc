// Changes a group's count and records scaling events.
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/handling/sentinel_admission.h"
#include "api/jobs/job_handlers.h"
#include "api/jobs/pinned_images.h"
#include "api/status.h"
#include "model/answers/job_answers.h"
#include "model/runs/submission.h"
#include "state/commands/job.h"
#include "wire/json.h"

#include <algorithm>

namespace nl::api {
namespace {

struct ScaleTarget {
    std::string job;
    std::string group;
    NL_FIELDS(ScaleTarget, (1, job), (2, group))
};
struct ScaleRequest {
    /// If unset, the request only records an event.
    std::optional<std::int64_t> count;
    ScaleTarget target;
    bool error = false;
    std::string message;
    Value meta;
    std::int64_t job_modify_index = 0;
    bool policy_override = false;
    NL_FIELDS(
        ScaleRequest,
        (1, count),
        (2, target),
        (3, error),
        (4, message),
        (5, meta),
        (6, job_modify_index),
        (7, policy_override)
    )
};

/// Returns true if a lower count takes back instances for which the deployment finds no room. The
/// scaled version continues the update. It would also resume a paused one, and would replace
/// canaries or ask for their promotion again, so those deployments are left alone.
bool takes_back_waiting_count(
    const model::Deployment& deployment,
    const model::TaskGroup& group,
    std::int64_t count,
    const Context& context
) {
    const bool has_canaries_in_use =
        std::ranges::any_of(deployment.task_groups, [](const auto& one) {
            const model::DeploymentState& state = one.second;
            return !state.placed_canaries.empty() && !(state.promoted && state.auto_promote);
        });
    if (count >= group.count || deployment.status != model::DeploymentStatus::Running ||
        deployment.is_multiregion || has_canaries_in_use) {
        return false;
    }
    for (const model::Evaluation& eval :
         context.state.evals_of_job(deployment.namespace_, deployment.job_id)) {
        if (eval.status == model::EvalStatus::Blocked &&
            eval.failed_tg_allocs.contains(group.name)) {
            return true;
        }
    }
    return false;
}

/// Returns Nomad's error response if the count is not allowed.
std::optional<Response> scale_problem(
    const ScaleRequest& scale,
    const model::TaskGroup& group,
    const model::Job& job,
    const Context& context
) {
    if (scale.error && scale.count) {
        return text_response(400, "scaling action should not contain count if error is true");
    }
    if (!scale.count) {
        return {};
    }
    if (model::runs_as_submitter(group)) {
        return text_response(
            400, "a job of `job submit -here` runs once for each input, and cannot be scaled"
        );
    }
    const bool everywhere = job.type == "system" || job.type == "sysbatch";
    if (everywhere && (*scale.count < 0 || *scale.count > 1)) {
        return text_response(
            400, fmt::format("jobs of type \"{}\" can only be scaled between 0 and 1", job.type)
        );
    }
    if (*scale.count < 0) {
        return text_response(400, "scaling action count can't be negative");
    }
    if (group.scaling && *scale.count < group.scaling->min) {
        return text_response(
            400,
            fmt::format(
                "group count was less than scaling policy minimum: {} < {}",
                *scale.count,
                group.scaling->min
            )
        );
    }
    if (group.scaling && *scale.count > group.scaling->max) {
        return text_response(
            400,
            fmt::format(
                "group count was greater than scaling policy maximum: {} > {}",
                *scale.count,
                group.scaling->max
            )
        );
    }
    std::int64_t total = *scale.count - group.count;
    for (const model::TaskGroup& each : job.task_groups) {
        total += each.count;
    }
    const std::int64_t most = context.agent->limits.job_count_max;
    if (most > 0 && total > most) {
        return text_response(
            500,
            fmt::format(
                "total count was greater than configured job_max_count: {} > {}", total, most
            )
        );
    }
    const auto* deployment = context.state.latest_deployment(job.namespace_, job.id);
    if (deployment != nullptr && model::is_active(deployment->status) &&
        deployment->job_create_index == job.create_index &&
        !takes_back_waiting_count(*deployment, group, *scale.count, context)) {
        return text_response(400, "job scaling blocked due to active deployment");
    }
    return {};
}

Outcome scale_job(
    const Request& request, const PathValues& path, const Context& context, int decisions
) {
    NL_TRY(const auto& body, read_body<ScaleRequest>(request));
    if (!body.target.job.empty() && body.target.job != path[0]) {
        return text_response(400, "job ID in payload did not match URL");
    }
    if (body.target.group.empty()) {
        return text_response(400, "missing task group name for scaling action");
    }
    if (body.count && registration_is_closed(context)) {
        return text_response(403, std::string(kRegistrationDisabled));
    }
    const std::string ns = namespace_of(request);
    const auto job = context.state.job(ns, path[0]);
    if (job == nullptr) {
        return text_response(404, fmt::format("job \"{}\" not found", path[0]));
    }
    const auto group =
        std::ranges::find(job->task_groups, body.target.group, &model::TaskGroup::name);
    if (group == job->task_groups.end()) {
        return text_response(
            400,
            fmt::format(
                "task group \"{}\" specified for scaling does not exist in job", body.target.group
            )
        );
    }
    if (auto problem = scale_problem(body, *group, *job, context)) {
        return std::move(*problem);
    }
    const auto check = body.job_modify_index;
    if (check > 0) {
        const std::string problem =
            check_index_problem(job.get(), static_cast<std::uint64_t>(check));
        if (!problem.empty()) {
            return with_reason(ErrorReason::JobIndexConflict, text_response(500, problem));
        }
    }
    commands::JobScale command;
    command.namespace_ = ns;
    command.job_id = job->id;
    command.group = body.target.group;
    command.event.time = context.wall.unix_ns;
    command.event.count = body.count;
    command.event.previous_count = group->count;
    command.event.message = body.message;
    command.event.error = body.error;
    if (const Value::Map* meta = body.meta.as_map()) {
        command.event.meta = *meta;
    }
    Uuid eval_id;
    std::string warnings;
    if (body.count) {
        model::Job scaled = *job;
        std::ranges::find(scaled.task_groups, body.target.group, &model::TaskGroup::name)->count =
            *body.count;
        NL_TRY(const auto& admitted, admit_job(scaled, job.get(), body.policy_override, context));
        warnings = with_warnings("", admitted);
        scaled.submit_time = context.wall.unix_ns;
        commands::JobRegister registration;
        if (is_scheduled(scaled)) {
            registration.eval = new_eval(scaled, "job-scaling", context);
            eval_id = registration.eval->id;
            command.event.eval_id = eval_id.str();
        }
        if (const auto* source = context.state.job_submission(ns, job->id, job->version)) {
            registration.submission = *source;
        }
        registration.job = std::make_shared<const model::Job>(std::move(scaled));
        registration.keep_versions = context.agent->job_tracked_versions;
        registration.enforce_index = true;
        registration.check_index = job->job_modify_index;
        command.registration = std::move(registration);
    }
    return propose(
        command,
        context,
        registration_responder(ns, job->id, eval_id, std::move(warnings), true),
        again(scale_job, request, path, decisions)
    );
}

}  // namespace

Outcome scale(const Request& request, const PathValues& path, const Context& context) {
    const auto scales = [request, path](const Context& now) {
        return scale_job(request, path, now, kConflictAttemptsMax);
    };
    NL_TRY(const auto& body, read_body<ScaleRequest>(request));
    const auto job = context.state.job(namespace_of(request), path[0]);
    const auto grows = [&](const model::TaskGroup& group) {
        return group.name == body.target.group && body.count.value_or(0) > group.count;
    };
    return job != nullptr && std::ranges::any_of(job->task_groups, grows)
               ? check_images_for_more_instances(*job, body.target.group, context, scales)
               : scales(context);
}

}  // namespace nl::api
