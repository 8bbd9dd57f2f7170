// Creates child jobs: dispatches of parameterized jobs and forced launches of periodic jobs.
#include "api/handling/backlog.h"
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/handling/sentinel_admission.h"
#include "api/jobs/job_handlers.h"
#include "api/jobs/region_jobs.h"
#include "api/status.h"
#include "model/answers/job_answers.h"
#include "server/backups/backup_jobs.h"
#include "state/commands/job.h"
#include "wire/json.h"

#include <algorithm>

namespace nl::api {
namespace {

/// A job derived from a periodic or parameterized one.
model::Job child_of(const model::Job& parent, std::string id, const Context& context) {
    model::Job child = parent;
    child.id = id;
    child.name = std::move(id);
    child.parent_id = parent.id;
    child.stop = false;
    child.stable = false;
    child.version = 0;
    child.version_tag.reset();
    child.multiregion.reset();
    child.status.clear();
    child.create_index = Index(0);
    child.modify_index = Index(0);
    child.job_modify_index = Index(0);
    child.submit_time = context.wall.unix_ns;
    child.nomad_token_id = submitter(context);
    return child;
}

struct DispatchBody {
    std::string job_id;
    /// In base64.
    std::string payload;
    StringMap meta;
    std::string id_prefix_template;
    std::int64_t priority = 0;
    bool policy_override = false;
    NL_FIELDS(
        DispatchBody,
        (1, job_id),
        (2, payload),
        (3, meta),
        (4, id_prefix_template),
        (5, priority),
        (6, policy_override)
    )
};

struct DispatchRequest {
    Bytes payload;
    StringMap meta;
    std::string id_prefix;
    std::int64_t priority = 0;
    std::string token;
    /// Overrides soft-mandatory policies.
    bool overrides = false;
};

std::string bracketed(const std::vector<std::string>& names) {
    return fmt::format("[{}]", fmt::join(names, " "));
}

/// Returns Nomad's error message if the dispatch is invalid for the job, otherwise "".
std::string dispatch_problem(
    const model::ParameterizedJobConfig& config, const DispatchRequest& d, std::size_t payload_max
) {
    if (config.payload == "required" && d.payload.empty()) {
        return "Payload is not provided but required by parameterized job";
    }
    if (config.payload == "forbidden" && !d.payload.empty()) {
        return "Payload provided but forbidden by parameterized job";
    }
    if (d.payload.size() > payload_max) {
        return fmt::format("Payload exceeds maximum size; {} > {}", d.payload.size(), payload_max);
    }
    const auto lists = [](const std::vector<std::string>& list, const std::string& name) {
        return std::ranges::find(list, name) != list.end();
    };
    std::vector<std::string> unknown;
    for (const auto& [name, value] : d.meta) {
        if (!lists(config.meta_required, name) && !lists(config.meta_optional, name)) {
            unknown.push_back(name);
        }
    }
    if (!unknown.empty()) {
        return "Dispatch request included unpermitted metadata keys: " + bracketed(unknown);
    }
    std::vector<std::string> absent;
    for (const auto& name : config.meta_required) {
        if (!d.meta.contains(name)) {
            absent.push_back(name);
        }
    }
    if (!absent.empty()) {
        return "Dispatch did not provide required meta keys: " + bracketed(absent);
    }
    return "";
}

/// Builds the response to a dispatch whose idempotency token was already used.
Response dispatched_before(const model::Job& child, Index index) {
    model::JobDispatchResponse known;
    known.dispatched_job_id = child.id;
    known.job_create_index = child.create_index;
    return write_response(wire::to_json(known), index);
}

Outcome dispatch_job(
    const std::string& ns, const std::string& id, const DispatchRequest& d, const Context& context
) {
    if (registration_is_closed(context)) {
        return text_response(403, std::string(kRegistrationDisabled));
    }
    const auto parent = context.state.job(ns, id);
    if (parent == nullptr) {
        return text_response(500, "parameterized job not found");
    }
    if (!parent->parameterized_job || parent->dispatched) {
        return text_response(
            500, fmt::format("Specified job \"{}\" is not a parameterized job", id)
        );
    }
    if (parent->stop) {
        return text_response(500, stopped_job_message(*parent, context));
    }
    const std::string problem =
        dispatch_problem(*parent->parameterized_job, d, context.agent->dispatch_payload_max);
    if (!problem.empty()) {
        return text_response(500, problem);
    }
    if (!d.token.empty()) {
        if (const auto child = context.state.dispatched_with(ns, id, d.token)) {
            return dispatched_before(*child, context.state.index());
        }
    }
    const std::string suffix = new_id(context, 1).str().substr(0, 8);
    model::Job child = child_of(
        *parent,
        fmt::format(
            "{}/dispatch-{}{}-{}",
            id,
            d.id_prefix.empty() ? "" : d.id_prefix + "-",
            context.wall.unix_ns / 1'000'000'000,
            suffix
        ),
        context
    );
    child.dispatched = true;
    child.dispatch_idempotency_token = d.token;
    child.payload.bytes = d.payload;
    for (const auto& [name, value] : d.meta) {
        child.meta.insert_or_assign(name, value);
    }
    if (d.priority != 0) {
        child.priority = d.priority;
    }
    NL_TRY_VOID(check_backlog(child, context));
    NL_TRY_VOID(admit_job(child, nullptr, d.overrides, context));
    commands::JobRegister command;
    Uuid eval_id;
    // A periodic child is launched by its schedule. With a concurrency limit, the leader starts the
    // child (server/evals/parent_gates.h).
    if (!child.periodic && child.parameterized_job->max_parallel <= 0) {
        command.eval = new_eval(child, "job-register", context);
        eval_id = command.eval->id;
    }
    command.job = std::make_shared<const model::Job>(std::move(child));
    return propose(
        command,
        context,
        [child_id = command.job->id, eval_id](const Context&, const Applied& applied) -> Outcome {
            model::JobDispatchResponse out;
            out.dispatched_job_id = child_id;
            out.eval_id = eval_id;
            out.eval_create_index = eval_id.is_nil() ? Index(0) : applied.index;
            out.job_create_index = applied.index;
            return write_response(wire::to_json(out), applied.index);
        },
        // If a concurrent request used the token first, return the child that it created.
        [ns, id, token = d.token](const Context& c, const Applied& applied) -> Outcome {
            if (applied.result.error().code == ErrorCode::AlreadyExists) {
                if (const auto first = c.state.dispatched_with(ns, id, token)) {
                    return dispatched_before(*first, applied.index);
                }
            }
            return error_response(500, applied.result.error());
        }
    );
}

/// A launch ID contains its time in seconds. If the ID is in use, a forced launch tries the
/// following seconds, so that two calls never share a child.
constexpr std::int64_t kForcedAheadMax = 60;
std::string free_launch_id(const model::Job& job, const Context& context) {
    const std::int64_t now = context.wall.unix_ns / 1'000'000'000;
    std::string id;
    for (std::int64_t ahead = 0; ahead < kForcedAheadMax; ++ahead) {
        id = fmt::format("{}/periodic-{}", job.id, now + ahead);
        if (context.state.job(job.namespace_, id) == nullptr) {
            break;
        }
    }
    return id;
}

Outcome force_launch(
    const std::string& ns,
    const std::string& id,
    bool overrides,
    const Context& context,
    int decisions
) {
    const auto job = context.state.job(ns, id);
    if (job == nullptr) {
        return text_response(500, "job not found");
    }
    if (!job->periodic) {
        return text_response(500, "can't force launch non-periodic job");
    }
    if (job->stop) {
        return text_response(500, stopped_job_message(*job, context));
    }
    model::Job child = child_of(*job, free_launch_id(*job, context), context);
    child.periodic.reset();
    // The token belongs to the dispatch that created the parent.
    child.dispatch_idempotency_token.clear();
    server::constrain_backup_to_volume(context.state, child);
    NL_TRY_VOID(check_backlog(child, context));
    NL_TRY_VOID(admit_job(child, nullptr, overrides, context));
    commands::JobRegister command;
    command.enforce_index = true;
    command.eval = new_eval(child, "periodic-job", context);
    command.job = std::make_shared<const model::Job>(std::move(child));
    return propose(
        command,
        context,
        [eval_id = command.eval->id](const Context&, const Applied& applied) -> Outcome {
            model::PeriodicForceResponse out;
            out.eval_id = eval_id;
            out.eval_create_index = applied.index;
            return write_response(wire::to_json(out), applied.index);
        },
        retry_on_conflict(
            [ns, id, overrides](const Context& now, int left) {
                return force_launch(ns, id, overrides, now, left);
            },
            decisions
        )
    );
}

}  // namespace

Outcome dispatch(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, read_body<DispatchBody>(request));
    if (!body.job_id.empty() && body.job_id != path[0]) {
        return text_response(400, "Job ID does not match");
    }
    DispatchRequest d;
    NL_TRY(auto payload, base64_decode(body.payload));
    d.payload = std::move(payload);
    d.meta = body.meta;
    d.id_prefix = body.id_prefix_template;
    d.priority = body.priority;
    d.token = text_param(request, "idempotency_token");
    d.overrides = body.policy_override;
    const std::int64_t highest = context.agent->limits.job_priority_max;
    if (d.priority < 0 || d.priority > highest) {
        return text_response(
            500, fmt::format("dispatch job priority must be between [1, {}]", highest)
        );
    }
    return dispatch_job(namespace_of(request), path[0], d, context);
}

Outcome dispatch_payload(const Request& request, const PathValues& path, const Context& context) {
    DispatchRequest d;
    d.payload = request.body;
    d.token = text_param(request, "idempotency_token");
    return dispatch_job(namespace_of(request), path[0], d, context);
}

Outcome force_periodic(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, optional_body(request));
    const bool overrides = bool_member(body, "PolicyOverride");
    return force_launch(namespace_of(request), path[0], overrides, context, kConflictAttemptsMax);
}

}  // namespace nl::api
