// Changing the count of a group, with its history.
#include "api/access/sentinel_admission.h"
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/jobs/job_handlers.h"
#include "api/status.h"
#include "model/answers/job_answers.h"
#include "state/commands/job.h"
#include "wire/json.h"

#include <algorithm>

namespace nl::api {
namespace {

namespace commands = state::commands;

struct ScaleRequest {
    std::optional<std::int64_t> count;
    std::string group;
    bool error = false;
};

/// Nomad's answer to a count that may not be, or nothing.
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
        deployment->job_create_index == job.create_index) {
        return text_response(400, "job scaling blocked due to active deployment");
    }
    return {};
}

Outcome scale_job(
    const Request& request, const PathValues& path, const Context& context, int decisions
) {
    const auto body = body_object(request);
    if (!body) {
        return error_response(body.error());
    }
    ScaleRequest wanted;
    wanted.count = int_member(*body, "Count");
    wanted.error = bool_member(*body, "Error");
    if (const Value* target = member(*body, "Target")) {
        wanted.group = text_member(*target, "Group");
        const std::string named = text_member(*target, "Job");
        if (!named.empty() && named != path[0]) {
            return text_response(400, "job ID in payload did not match URL");
        }
    }
    if (wanted.group.empty()) {
        return text_response(400, "missing task group name for scaling action");
    }
    if (wanted.count && registration_is_closed(context)) {
        return text_response(403, std::string(kRegistrationDisabled));
    }
    const std::string ns = namespace_of(request);
    const auto job = context.state.job(ns, path[0]);
    if (job == nullptr) {
        return text_response(404, fmt::format("job \"{}\" not found", path[0]));
    }
    const auto group = std::ranges::find(job->task_groups, wanted.group, &model::TaskGroup::name);
    if (group == job->task_groups.end()) {
        return text_response(
            400,
            fmt::format(
                "task group \"{}\" specified for scaling does not exist in job", wanted.group
            )
        );
    }
    if (auto problem = scale_problem(wanted, *group, *job, context)) {
        return std::move(*problem);
    }
    const auto check = int_member(*body, "JobModifyIndex").value_or(0);
    if (check > 0) {
        const std::string problem =
            check_index_problem(job.get(), static_cast<std::uint64_t>(check));
        if (!problem.empty()) {
            return text_response(500, problem);
        }
    }
    commands::JobScale command;
    command.namespace_ = ns;
    command.job_id = job->id;
    command.group = wanted.group;
    command.event.time = context.wall.unix_ns;
    command.event.count = wanted.count;
    command.event.previous_count = group->count;
    command.event.message = text_member(*body, "Message");
    command.event.error = wanted.error;
    if (const Value* meta = member(*body, "Meta"); meta != nullptr && meta->as_map() != nullptr) {
        command.event.meta = *meta->as_map();
    }
    Uuid eval_id;
    std::string warnings;
    if (wanted.count) {
        model::Job scaled = *job;
        std::ranges::find(scaled.task_groups, wanted.group, &model::TaskGroup::name)->count =
            *wanted.count;
        const auto admitted =
            admit_job(scaled, job.get(), bool_member(*body, "PolicyOverride"), context);
        if (!admitted) {
            return error_response(admitted.error());
        }
        warnings = with_warnings("", *admitted);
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
        register_answer(ns, job->id, eval_id, std::move(warnings), true),
        decide_again(
            [request, path](const Context& now, int left) {
                return scale_job(request, path, now, left);
            },
            decisions
        )
    );
}

}  // namespace

Outcome scale(const Request& request, const PathValues& path, const Context& context) {
    return scale_job(request, path, context, kDecisionsMax);
}

}  // namespace nl::api
