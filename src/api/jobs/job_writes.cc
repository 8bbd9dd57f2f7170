// Routes that write jobs.
#include "api/handling/access.h"
#include "api/handling/backlog.h"
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/sentinel_admission.h"
#include "api/handling/writing.h"
#include "api/jobs/disk_warnings.h"
#include "api/jobs/job_batch.h"
#include "api/jobs/job_handlers.h"
#include "api/jobs/job_intake.h"
#include "api/jobs/pinned_images.h"
#include "api/jobs/region_jobs.h"
#include "api/jobs/submitter_jobs.h"
#include "api/jobs/version_values.h"
#include "api/routes.h"
#include "api/status.h"
#include "api/volumes/csi_volumes.h"
#include "api/volumes/engine_queries.h"
#include "api/volumes/job_volumes.h"
#include "model/answers/job_answers.h"
#include "model/runs/submission.h"
#include "model/runs/submission_numbers.h"
#include "release/kept_volumes.h"
#include "state/commands/alloc.h"
#include "state/commands/eval.h"
#include "state/commands/job.h"
#include "state/queries/items.h"
#include "wire/json.h"

#include <algorithm>
#include <charconv>
#include <set>

namespace nl::api {
namespace {

using policy::bit;
using policy::Capability;

std::string enforced(std::uint64_t index, std::string_view why) {
    return fmt::format("Enforcing job modify index {}: {}", index, why);
}

}  // namespace

bool registration_is_closed(const Context& context) {
    return context.state.scheduler_config().reject_job_registration &&
           !(context.agent->acl_enabled && may_manage(context));
}

std::string check_index_problem(const model::Job* old, std::uint64_t index) {
    if (index == 0) {
        return old != nullptr ? enforced(index, "job already exists") : "";
    }
    if (old == nullptr) {
        return enforced(index, "job does not exist");
    }
    if (old->job_modify_index != Index(index)) {
        return enforced(
            index,
            fmt::format("job exists with conflicting job modify index: {}", old->job_modify_index)
        );
    }
    return "";
}

Answering registration_responder(
    const std::string& ns,
    const std::string& id,
    const Uuid& eval,
    std::string warnings,
    bool known_leader
) {
    return [ns, id, eval, warnings = std::move(warnings), known_leader](
               const Context& c, const Applied& applied
           ) -> Outcome {
        model::JobRegisterResponse out;
        out.eval_id = eval;
        out.eval_create_index = eval.is_nil() ? Index(0) : applied.index;
        const auto job = c.state.job(ns, id);
        // The job may have been changed or purged again by now: its index is never told as later
        // than this registration, or a client's check index would cover what it has not seen.
        out.job_modify_index =
            job != nullptr ? std::min(job->job_modify_index, applied.index) : applied.index;
        out.warnings = warnings;
        out.number = job != nullptr ? model::submission_number(*job) : 0;
        return write_envelope(wire::to_json(out), applied.index, known_leader);
    };
}

std::string submitter(const Context& context) {
    const auto& token = caller_of(context).token;
    return token ? token->accessor_id : "";
}

Answering retry_on_conflict(Decide decide, int decisions) {
    return [decide = std::move(decide),
            decisions](const Context& now, const Applied& applied) -> Outcome {
        if (applied.result.error().code == ErrorCode::Conflict && decisions > 1) {
            return decide(now, decisions - 1);
        }
        return error_response(500, applied.result.error());
    };
}

Answering again(
    RetryableHandler handler, const Request& request, const PathValues& path, int decisions
) {
    return retry_on_conflict(
        [handler, request, path](const Context& now, int left) {
            return handler(request, path, now, left);
        },
        decisions
    );
}

namespace {

void preserve(model::Job& job, const model::Job& old, const JobRequest& body) {
    for (auto& group : job.task_groups) {
        const auto before = std::ranges::find(old.task_groups, group.name, &model::TaskGroup::name);
        if (before == old.task_groups.end()) {
            continue;
        }
        if (body.preserve_counts) {
            group.count = before->count;
        }
        for (auto& task : group.tasks) {
            const auto same = std::ranges::find(before->tasks, task.name, &model::Task::name);
            if (body.preserve_resources && same != before->tasks.end()) {
                task.resources = same->resources;
            }
        }
    }
}

/// "2.0 MB", "999 kB": as Nomad writes sizes.
std::string readable_size(std::size_t bytes) {
    double value = static_cast<double>(bytes);
    std::string_view unit = "B";
    for (const std::string_view next : {"kB", "MB", "GB"}) {
        if (value < 1000) {
            break;
        }
        value /= 1000;
        unit = next;
    }
    return value < 10 && unit != "B" ? fmt::format("{:.1f} {}", value, unit)
                                     : fmt::format("{:.0f} {}", value, unit);
}

/// Takes a job's source; a too large one is left out with a warning.
void take_submission(
    const Value& given,
    std::size_t bytes_max,
    commands::JobRegister& command,
    std::vector<std::string>& warnings
) {
    if (given.is_null()) {
        return;
    }
    auto submission = wire::from_value<model::JobSubmission>(given);
    if (!submission || submission->source.empty()) {
        return;
    }
    std::size_t bytes = submission->source.size() + submission->variables.size();
    for (const auto& [name, value] : submission->variable_flags) {
        bytes += name.size() + value.size();
    }
    if (bytes > bytes_max) {
        warnings.push_back(fmt::format(
            "job source size of {} exceeds maximum of {} and will be discarded",
            readable_size(bytes),
            readable_size(bytes_max)
        ));
        return;
    }
    submission->namespace_ = command.job->namespace_;
    submission->job_id = command.job->id;
    command.submission = std::move(*submission);
}

Outcome register_once(
    const Request& request, const PathValues& path, const Context& context, int decisions
);

/// `volume_warning` says why a volume of the job could not be created; empty at first.
Outcome register_with_volumes(
    const Request& request,
    const PathValues& path,
    const Context& context,
    int decisions,
    const std::string& volume_warning,
    bool has_checked_images
) {
    // What is left of a tag's path that names no version; no job's path ends so.
    if (!path.values.empty() && path[0].ends_with("/tag")) {
        return text_response(404, "invalid job tag endpoint");
    }
    NL_TRY(const auto& body, read_body<JobRequest>(request));
    NL_TRY(auto intake, take_job(request, body, context));
    model::Job& job = intake.job;
    if (!path.values.empty() && job.id != path[0]) {
        return text_response(400, "Job ID does not match name");
    }
    const std::int64_t priority = body.eval_priority;
    if (priority != 0 && (priority < 1 || priority > 100)) {
        return text_response(400, "Eval priority must be between 1 and 100 inclusively");
    }
    if (priority != 0 && caller_of(context).member) {
        return text_response(400, "a team's members cannot set the priority of an evaluation");
    }
    if (registration_is_closed(context)) {
        return text_response(403, std::string(kRegistrationDisabled));
    }
    if (!intake.errors.empty()) {
        return text_response(500, errors_text(intake.errors));
    }
    NL_TRY_VOID(
        check_job_access(job, bit(Capability::SubmitJob) | bit(Capability::RegisterJob), context)
    );
    commands::JobRegister command;
    command.hold = body.hold;
    if (body.hold) {
        NL_TRY_VOID(prepare_hold(job, context));
    }
    if (!body.inputs.is_null()) {
        NL_TRY(command.inputs, wire::from_value<model::StoredInputs>(body.inputs));
    }
    NL_TRY_VOID(check_named_inputs(job, command.inputs.get(), context));
    if (!body.environment.empty()) {
        const auto retry = [request, path, decisions](const Context& now) {
            return register_once(request, path, now, decisions);
        };
        if (auto waiting = prepare_submitter_job(job, context, retry)) {
            return std::move(*waiting);
        }
        NL_TRY(command.environment, seal_environment(job, body.environment, context));
    }
    const auto old = context.state.job(job.namespace_, job.id);
    if (old == nullptr) {
        drop_default_disk(job);
    }
    NL_TRY_VOID(check_registration(job, old.get(), context));
    NL_TRY_VOID(check_backlog(job, context));
    command.enforce_index = body.enforce_index;
    if (command.enforce_index) {
        const auto index = body.job_modify_index;
        command.check_index = Index(static_cast<std::uint64_t>(std::max<std::int64_t>(0, index)));
        const std::string problem = check_index_problem(old.get(), command.check_index.value);
        if (!problem.empty()) {
            return with_reason(ErrorReason::JobIndexConflict, text_response(500, problem));
        }
    }
    const bool preserves = body.preserve_counts || body.preserve_resources;
    Answering refused;
    if (preserves && !command.enforce_index) {
        if (old != nullptr) {
            preserve(job, *old, body);
        }
        command.enforce_index = true;
        command.check_index = old != nullptr ? old->job_modify_index : Index(0);
        refused = again(register_once, request, path, decisions);
    } else if (old != nullptr) {
        preserve(job, *old, body);
    }
    keep_stored_form(job, old.get(), context);
    if (body.keep_results) {
        NL_TRY_VOID(keep_array_results(job, body.resume ? old.get() : nullptr));
    }
    NL_TRY(command.values, attach_value_set(job, old.get(), body.values, context));
    NL_TRY(const auto& admitted, admit_job(job, old.get(), body.policy_override, context));
    if (old != nullptr && old->stop && !has_checked_images &&
        !pinned_images_of(context, *old).empty()) {
        return check_images_for_start(
            job,
            *old,
            context,
            [request, path, decisions](const Context& now) {
                return register_with_volumes(request, path, now, decisions, "", true);
            }
        );
    }
    if (volume_warning.empty() && has_missing_volumes(job, context)) {
        return create_missing_volume(
            job,
            context,
            [request, path, decisions](const Context& now, const std::string& warning) {
                return register_with_volumes(request, path, now, decisions, warning, true);
            }
        );
    }
    std::vector<std::string> more = created_volume_warnings(job, old.get(), context);
    std::ranges::move(sticky_disk_warnings(job, old.get()), std::back_inserter(more));
    if (!volume_warning.empty()) {
        more.push_back(volume_warning);
    }
    job.submit_time = context.wall.unix_ns;
    job.nomad_token_id = submitter(context);
    Uuid eval_id;
    if (is_scheduled(job)) {
        model::Evaluation eval = new_eval(job, "job-register", context);
        if (priority != 0) {
            eval.priority = priority;
        }
        eval_id = eval.id;
        command.eval = std::move(eval);
    }
    command.job = std::make_shared<const model::Job>(std::move(job));
    command.keep_versions = context.agent->job_tracked_versions;
    command.resume = body.resume;
    take_submission(body.submission, context.agent->limits.job_source_max, command, more);
    more.insert(more.end(), admitted.begin(), admitted.end());
    std::string warnings = with_warnings(intake.warnings, more);
    if (intake.everywhere != nullptr) {
        return register_in_regions(
            {.command = std::move(command),
             .everywhere = intake.everywhere,
             .preserve_counts = body.preserve_counts,
             .preserve_resources = body.preserve_resources,
             .warnings = std::move(warnings)},
            context,
            again(register_once, request, path, decisions)
        );
    }
    return propose(
        command,
        context,
        registration_responder(
            command.job->namespace_, command.job->id, eval_id, std::move(warnings)
        ),
        std::move(refused)
    );
}

Outcome register_once(
    const Request& request, const PathValues& path, const Context& context, int decisions
) {
    return register_with_volumes(request, path, context, decisions, "", false);
}

Outcome register_job(const Request& request, const PathValues& path, const Context& context) {
    const auto registers = [request, path](const Context& now) {
        return register_once(request, path, now, kConflictAttemptsMax);
    };
    if (auto asked = validate_in_regions(request, context, registers)) {
        return std::move(*asked);
    }
    return registers(context);
}

Outcome deregister_once(
    const Request& request, const PathValues& path, const Context& context, int decisions
) {
    const auto purge = flag(request, "purge");
    const auto global = flag(request, "global");
    const auto no_delay = flag(request, "no_shutdown_delay");
    for (const auto* parameter : {&purge, &global, &no_delay}) {
        if (!*parameter) {
            return error_response(parameter->error());
        }
    }
    std::int64_t priority = 0;
    if (const std::string text = text_param(request, "eval_priority"); !text.empty()) {
        const auto [end, failed] =
            std::from_chars(text.data(), text.data() + text.size(), priority);
        if (failed != std::errc() || end != text.data() + text.size()) {
            return text_response(
                500,
                fmt::format(
                    "Failed to parse value of \"eval_priority\" ({}) as a int: strconv.Atoi: "
                    "parsing \"{}\": invalid syntax",
                    text,
                    text
                )
            );
        }
        if (priority != 0 && caller_of(context).member) {
            return text_response(400, "a team's members cannot set the priority of an evaluation");
        }
        // 0 is what clients send for none.
        if (priority < 0 || priority > 100) {
            return text_response(400, "Eval priority must be between 1 and 100 inclusively");
        }
    }
    const std::string ns = namespace_of(request);
    const auto job = context.state.job(ns, path[0]);
    if (job == nullptr && !*global) {
        return write_envelope(wire::to_json(model::JobDeregisterResponse{}), Index(0));
    }
    // Who may purge a job may stop it.
    const policy::CapabilitySet needed = bit(Capability::SubmitJob) | bit(Capability::PurgeJob) |
                                         (*purge ? 0 : bit(Capability::DeregisterJob));
    if (!may(context, ns, needed)) {
        return denied(needed, ns);
    }
    if (*global) {
        const Answering refused = again(deregister_once, request, path, decisions);
        if (auto stopped = stop_in_regions(ns, path[0], *purge, context, refused)) {
            return std::move(*stopped);
        }
    }
    if (job == nullptr) {
        return write_envelope(wire::to_json(model::JobDeregisterResponse{}), Index(0));
    }
    commands::JobDeregister command;
    command.namespace_ = ns;
    command.job_id = path[0];
    command.purge = *purge;
    command.no_shutdown_delay = *no_delay;
    command.keep_versions = context.agent->job_tracked_versions;
    Uuid eval_id;
    if (is_scheduled(*job)) {
        model::Evaluation eval = new_eval(*job, "job-deregister", context);
        if (priority != 0) {
            eval.priority = priority;
        }
        eval_id = eval.id;
        command.eval = std::move(eval);
    }
    return propose(
        command,
        context,
        [eval_id,
         warning = csi_stop_warning(*job, context.state),
         images = *purge ? pinned_images_of(context, *job) : Value::List(),
         ns,
         id = job->id](const Context& c, const Applied& applied) -> Outcome {
            model::JobDeregisterResponse out;
            // Of two that purge a job at the same time the log decides who did: the evaluation of
            // the other was stored without a job.
            const auto* eval = eval_id.is_nil() ? nullptr : c.state.eval(eval_id);
            if (eval != nullptr && eval->job_modify_index == Index(0)) {
                return write_envelope(wire::to_json(out), Index(0));
            }
            out.eval_id = eval_id;
            out.eval_create_index = applied.index;
            out.job_modify_index = applied.index;
            std::string json = wire::to_json(out);
            if (!warning.empty()) {
                json.insert(json.size() - 1, ",\"Warnings\":" + json_quote(warning));
            }
            Response response = write_envelope(std::move(json), applied.index);
            if (images.empty()) {
                return response;
            }
            // A node that misses this keeps its tags until the next `deploy` or `system gc`.
            return query_engines(
                c,
                ns,
                id,
                {{"NeededImages", needed_images(c)}, {"PurgedImages", images}},
                [response](const Context&, const Value::List&) -> Outcome { return response; }
            );
        }
    );
}

Outcome deregister(const Request& request, const PathValues& path, const Context& context) {
    return deregister_once(request, path, context, kConflictAttemptsMax);
}

Outcome validate(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& body, read_body<JobRequest>(request));
    NL_TRY(auto intake, take_job(request, body, context, IntakeFor::Check));
    if (!may(context, intake.job.namespace_, Capability::ReadJob)) {
        return denied(bit(Capability::ReadJob), intake.job.namespace_);
    }
    model::JobValidateResponse out;
    out.driver_config_validated = true;
    out.validation_errors = intake.errors;
    out.warnings = intake.warnings;
    if (!intake.errors.empty()) {
        out.error = errors_text(intake.errors);
    }
    return json_response(wire::to_json(out));
}

struct EvalOptions {
    bool force_reschedule = false;
    /// Limits `force_reschedule` to these allocations, unless it is empty.
    std::vector<std::string> alloc_ids;
    NL_FIELDS(EvalOptions, (1, force_reschedule), (2, alloc_ids))
};
struct EvaluateRequest {
    std::string job_id;
    EvalOptions eval_options;
    NL_FIELDS(EvaluateRequest, (1, job_id), (2, eval_options))
};

Outcome evaluate(const Request& request, const PathValues& path, const Context& context) {
    EvaluateRequest body;
    if (!request.body.empty()) {
        NL_TRY(body, read_body<EvaluateRequest>(request));
        if (body.job_id.empty()) {
            return text_response(400, "Job ID must be specified");
        }
        if (body.job_id != path[0]) {
            return text_response(400, "JobID not same as job name");
        }
    }
    const auto job = context.state.job(namespace_of(request), path[0]);
    if (job == nullptr) {
        return text_response(500, "job not found");
    }
    if (job->periodic) {
        return text_response(500, "can't evaluate periodic job");
    }
    if (!is_scheduled(*job)) {
        return text_response(500, "can't evaluate parameterized job");
    }
    model::Evaluation eval = new_eval(*job, "job-register", context);
    eval.job_modify_index = job->job_modify_index;
    auto answer = registration_responder(job->namespace_, job->id, eval.id, "");
    if (!body.eval_options.force_reschedule) {
        return propose(commands::EvalUpsert{{eval}}, context, std::move(answer));
    }
    const std::set<std::string> only(
        body.eval_options.alloc_ids.begin(), body.eval_options.alloc_ids.end()
    );
    commands::AllocDesiredTransition command;
    for (const state::AllocView alloc : context.state.allocs_of_job(job->namespace_, job->id)) {
        const bool failed = state::is_retryable(alloc) && alloc.details().next_allocation.is_nil();
        if (failed && (only.empty() || only.contains(alloc.id().str()))) {
            commands::TransitionItem item;
            item.alloc_id = alloc.id();
            item.transition = state::retry_transition(alloc);
            command.items.push_back(std::move(item));
        }
    }
    command.evals = {eval};
    return propose(command, context, std::move(answer));
}

// ---- versions

/// The body of a request about one version of a job.
struct VersionRequest {
    std::string job_id;
    std::int64_t job_version = 0;
    /// Of a revert.
    std::optional<std::int64_t> enforce_prior_version;
    bool policy_override = false;
    /// What the version is marked as.
    bool stable = false;
    /// A revert also returns to the values that `deploy` imported for the version.
    bool restore_values = false;
    /// Those that look secret stay current nevertheless.
    bool keep_secrets = false;
    NL_FIELDS(
        VersionRequest,
        (1, job_id),
        (2, job_version),
        (3, enforce_prior_version),
        (4, policy_override),
        (5, stable),
        (6, restore_values),
        (7, keep_secrets)
    )
};

Result<VersionRequest> version_request(const Request& request, const PathValues& path) {
    NL_TRY(VersionRequest body, read_body<VersionRequest>(request));
    if (body.job_id.empty()) {
        return fail(ErrorCode::InvalidArgument, "JobID must be specified");
    }
    if (body.job_id != path[0]) {
        return fail(ErrorCode::InvalidArgument, "Job ID does not match");
    }
    return body;
}

Outcome revert_job(
    const Request& request, const PathValues& path, const Context& context, int decisions
) {
    NL_TRY(const auto& body, version_request(request, path));
    const std::string& id = body.job_id;
    const std::string ns = namespace_of(request);
    const auto version = static_cast<std::uint64_t>(body.job_version);
    const auto current = context.state.job(ns, id);
    if (current == nullptr) {
        return text_response(500, fmt::format("job \"{}\" not found", id));
    }
    if (current->version == version) {
        return text_response(500, "can't revert to current version");
    }
    const auto wanted = context.state.job_version(ns, id, version);
    if (wanted == nullptr) {
        return text_response(
            500,
            fmt::format("job \"{}\" in namespace \"{}\" at version {} not found", id, ns, version)
        );
    }
    commands::JobRegister command;
    if (const auto prior = body.enforce_prior_version) {
        if (current->version != static_cast<std::uint64_t>(*prior)) {
            return text_response(
                500,
                fmt::format(
                    "Current job has version {}; enforcing version {}", current->version, *prior
                )
            );
        }
    }
    command.enforce_index = true;
    command.check_index = current->job_modify_index;
    // What the namespace, the caller's volumes or the servers' limits forbid today stays forbidden.
    NL_TRY_VOID(check_stored_job(
        *wanted, *current, bit(Capability::SubmitJob) | bit(Capability::RevertJob), context
    ));
    model::Job job = *wanted;
    job.version_tag.reset();
    job.stable = false;
    release::keep_added_volumes(job, *current);
    choose_reverted_values(job, *current, body.restore_values, context);
    if (body.keep_secrets) {
        NL_TRY(command.values, keep_current_secrets(job, *current, context));
    }
    NL_TRY(const auto& admitted, admit_job(job, current.get(), body.policy_override, context));
    job.submit_time = context.wall.unix_ns;
    job.nomad_token_id = submitter(context);
    Uuid eval_id;
    if (is_scheduled(job)) {
        command.eval = new_eval(job, "job-register", context);
        eval_id = command.eval->id;
    }
    if (const auto* source = context.state.job_submission(ns, id, version)) {
        command.submission = *source;
    }
    command.job = std::make_shared<const model::Job>(std::move(job));
    command.keep_versions = context.agent->job_tracked_versions;
    if (auto everywhere = multiregion_source(context, *wanted)) {
        return register_in_regions(
            {.command = std::move(command),
             .everywhere = std::move(everywhere),
             .warnings = with_warnings("", admitted)},
            context,
            again(revert_job, request, path, decisions)
        );
    }
    // Alone among the writes this one has a read's headers too.
    return propose(
        command,
        context,
        [answer = registration_responder(ns, id, eval_id, with_warnings("", admitted))](
            const Context& c, const Applied& applied
        ) {
            Outcome out = answer(c, applied);
            if (auto* response = std::get_if<Response>(&out)) {
                response->headers.push_back({"X-Nomad-KnownLeader", "false"});
                response->headers.push_back({"X-Nomad-LastContact", "0"});
            }
            return out;
        },
        again(revert_job, request, path, decisions)
    );
}

Outcome revert(const Request& request, const PathValues& path, const Context& context) {
    const auto reverts = [request, path](const Context& now) {
        return revert_job(request, path, now, kConflictAttemptsMax);
    };
    NL_TRY(const auto& body, version_request(request, path));
    const std::string ns = namespace_of(request);
    const auto current = context.state.job(ns, body.job_id);
    const auto wanted =
        context.state.job_version(ns, body.job_id, static_cast<std::uint64_t>(body.job_version));
    return current != nullptr && wanted != nullptr
               ? check_images_for_revert(*wanted, *current, context, reverts)
               : reverts(context);
}

Outcome stable(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, version_request(request, path));
    commands::JobStability command;
    command.namespace_ = namespace_of(request);
    command.job_id = body.job_id;
    command.version = static_cast<std::uint64_t>(body.job_version);
    command.stable = body.stable;
    return propose(command, context, [](const Context&, const Applied& applied) -> Outcome {
        return write_response("{}", applied.index);
    });
}

Outcome tag_version(const Request& request, const PathValues& path, const Context& context) {
    commands::JobVersionTagSet command;
    command.keep_versions = context.agent->job_tracked_versions;
    command.namespace_ = namespace_of(request);
    command.job_id = path[0];
    const std::string& name = path[1];
    const auto job = context.state.job(command.namespace_, command.job_id);
    if (job == nullptr) {
        return text_response(404, fmt::format("job \"{}\" not found", path[0]));
    }
    model::JobTagResponse out;
    if (request.method == "DELETE") {
        bool known = false;
        for (const auto& row : context.state.job_versions(command.namespace_, path[0])) {
            known = known || (row.job->version_tag && row.job->version_tag->name == name);
        }
        if (!known) {
            return text_response(
                500, fmt::format("tag \"{}\" not found on job \"{}\"", name, path[0])
            );
        }
        command.remove = name;
    } else {
        NL_TRY(const auto& body, body_object(request));
        const auto version = int_member(body, "Version");
        command.version = version ? static_cast<std::uint64_t>(*version) : job->version;
        command.tag =
            model::JobVersionTag{name, text_member(body, "Description"), context.wall.unix_ns};
        out = {name, command.tag->description, command.tag->tagged_time};
    }
    return propose(command, context, [out](const Context&, const Applied& applied) -> Outcome {
        Response answer = write_envelope(wire::to_json(out), applied.index);
        // Alone among the writes this one has no index in its headers.
        answer.headers.pop_back();
        return answer;
    });
}

constexpr std::string_view kSubmit = "some-ns:submit-job|some-ns:register-job";

constexpr Route kJobWritesRoutes[] = {
    {{kPut, "/v1/jobs", Where::Leader, kSubmit, "parent"},
     "Register a job.",
     register_job,
     {.body = "{Job}", .answer = "JobRegisterResponse", .timer = "job.register"}},
    {{kPut, "/v1/jobs/batch", Where::Leader, kSubmit, ""}, "Register many jobs.", register_batch},
    {{kPut, "/v1/validate/job", Where::Server, "some-ns:read-job", ""},
     "Validate a job.",
     validate,
     {.body = "{Job}", .answer = "JobValidateResponse", .timer = "job.validate"}},
    {{kPut, "/v1/job/{id*}/evaluate", Where::Leader, "ns:submit-job|ns:evaluate-job", ""},
     "Evaluate a job again.",
     evaluate,
     {.answer = "JobRegisterResponse",
      .timer = "job.evaluate",
      .reserves_end = true,
      .namespace_in_body = true}},
    {{kPut,
      "/v1/job/{id*}/periodic/force",
      Where::Leader,
      "ns:dispatch-job|ns:submit-job|ns:force-periodic-job",
      ""},
     "Launch a periodic job now.",
     force_periodic,
     {.timer = "periodic.force", .reserves_end = true}},
    {{kPut, "/v1/job/{id*}/dispatch/payload", Where::Leader, "ns:dispatch-job", "idempotency_token"
     },
     "Dispatch with the body as payload.",
     dispatch_payload,
     {.answer = "JobDispatchResponse", .reserves_end = true}},
    {{kPut, "/v1/job/{id*}/dispatch", Where::Leader, "ns:dispatch-job", "idempotency_token"},
     "Run a parameterized job.",
     dispatch,
     {.answer = "JobDispatchResponse",
      .timer = "job.dispatch",
      .reserves_end = true,
      .namespace_in_body = true}},
    {{kPut, "/v1/job/{id*}/revert", Where::Leader, "ns:submit-job|ns:revert-job", ""},
     "Revert a job to an earlier version.",
     revert,
     {.answer = "JobRegisterResponse",
      .timer = "job.revert",
      .reserves_end = true,
      .namespace_in_body = true}},
    {{kPut, "/v1/job/{id*}/stable", Where::Leader, "ns:submit-job|ns:stable-job", ""},
     "Mark a version as stable.",
     stable,
     {.timer = "job.stable", .reserves_end = true, .namespace_in_body = true}},
    {{kPut, "/v1/job/{id*}/scale", Where::Leader, "ns:scale-job|ns:submit-job", ""},
     "Scale a task group.",
     scale,
     {.answer = "JobRegisterResponse", .timer = "job.scale", .reserves_end = true}},
    {{kPut | kDelete,
      "/v1/job/{id*}/versions/{name}/tag",
      Where::Leader,
      "ns:submit-job|ns:tag-job-version",
      ""},
     "Add or remove a version tag.",
     tag_version},
    {{kPut, "/v1/job/{id*}", Where::Leader, kSubmit, ""},
     "Register a job.",
     register_job,
     {.body = "{Job}", .answer = "JobRegisterResponse", .timer = "job.register"}},
    {{kDelete,
      "/v1/job/{id*}",
      Where::Leader,
      "ns:submit-job|ns:deregister-job|ns:purge-job",
      "purge global eval_priority no_shutdown_delay"},
     "Stop a job.",
     deregister,
     {.answer = "JobDeregisterResponse", .timer = "job.deregister"}},
};

}  // namespace

std::span<const Route> job_write_routes() {
    return kJobWritesRoutes;
}

}  // namespace nl::api
