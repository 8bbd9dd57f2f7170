#include "api/jobs/submitter_jobs.h"

#include "api/access/keyring.h"
#include "api/handling/access.h"
#include "api/handling/writing.h"
#include "base/strings.h"
#include "model/runs/steps.h"
#include "model/runs/submission.h"
#include "model/runs/submission_numbers.h"
#include "model/runs/submitted.h"
#include "model/runs/submitter.h"
#include "policy/variable_items.h"
#include "server/runs/predecessors.h"
#include "state/commands/records.h"
#include "state/features.h"
#include "state/queries/continued_work.h"
#include "wire/json.h"

#include <algorithm>

namespace nl::api {
namespace {

/// The default of ten files of 10 MB. Logs are on the node's disk, outside a member's disk quota.
constexpr std::int64_t kSubmitterLogLimit = 10;

/// What a group gets without an `ephemeral_disk` block.
constexpr std::int64_t kDefaultDiskMb = 300;

constexpr std::size_t kLabelsMax = 32;
constexpr std::size_t kLabelBytesMax = 64U << 10;
/// The leader examines all of them whenever one changes.
constexpr std::size_t kPredecessorsMax = 1000;

/// The fields that may be set, for each object that is examined. Most other fields make the agent
/// do something as root, so a field that is added to the job language stays forbidden.
constexpr std::pair<std::string_view, std::string_view> kSubmitterFields[] = {
    {"Job",
     "Stop Region Namespace ID Name Type Priority Datacenters NodePool Constraints TaskGroups Meta "
     "Retain Status StatusDescription Stable Version SubmitTime CreateIndex ModifyIndex "
     "JobModifyIndex After OnFailure"},
    {"Meta", model::kSubmittedMeta},
    {"TaskGroups",
     "Name Count Constraints RestartPolicy ReschedulePolicy Disconnect Tasks EphemeralDisk "
     "MaxRunDuration Each MaxParallel"},
    {"Disconnect", "Reconcile"},
    {"EphemeralDisk", "SizeMB"},
    {"Tasks", "Name Driver Config Resources RestartPolicy KillTimeout KillSignal LogConfig Identity"
    },
    {"Identity", "Name Audience"},
    {"Resources", "CPU Cores Millicores MemoryMB MemoryMaxMB Devices"},
};

bool is_unset_field(const Value& value) {
    if (const Value::Map* members = value.as_map()) {
        return std::ranges::all_of(*members, [](const auto& one) {
            return is_unset_field(one.second);
        });
    }
    return value.is_null() || value == Value(false) || value == Value(std::int64_t{0}) ||
           value == Value("") || value == Value(Value::List{});
}

Result<void> check_submitter_fields(std::string_view name, const Value& value) {
    const auto* rule =
        std::ranges::find(kSubmitterFields, name, [](auto one) { return one.first; });
    if (rule == std::end(kSubmitterFields)) {
        return {};
    }
    if (const Value::List* list = value.as_list()) {
        for (const Value& one : *list) {
            NL_TRY_VOID(check_submitter_fields(name, one));
        }
    } else if (const Value::Map* members = value.as_map()) {
        const auto allowed = strings::split(rule->second, " ");
        for (const auto& [key, member] : *members) {
            if (std::ranges::count(allowed, key) > 0) {
                NL_TRY_VOID(check_submitter_fields(key, member));
            } else if (!is_unset_field(member)) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "a job that runs as its submitter cannot set {}.{}",
                    name,
                    key
                );
            }
        }
    }
    return {};
}

bool has_user_task(const model::Job& job) {
    return std::ranges::any_of(job.task_groups, [](const model::TaskGroup& group) {
        return std::ranges::any_of(group.tasks, model::is_submitter_task);
    });
}

/// Returns the requirement that a member's job with one task does not meet, or "".
std::string_view unmet_member_rule(const model::Job& job, const Context& context) {
    const TeamMember& member = *caller_of(context).member;
    const model::TaskGroup& group = job.task_groups[0];
    const model::Task& task = group.tasks[0];
    const auto uid = task.config.find("uid");
    if (uid == task.config.end() || uid->second != Value(std::to_string(member.uid))) {
        return "have its owner's UID";
    }
    if (job.priority > context.agent->limits.job_priority_default) {
        return "not exceed the default priority";
    }
    if (!task.resources || task.resources->cores < 1) {
        return "reserve at least one core";
    }
    if (task.log_config && std::max(task.log_config->max_files, task.log_config->max_file_size_mb) >
                               kSubmitterLogLimit) {
        return "not exceed the default size of logs";
    }
    const bool has_plain_names =
        is_portable_name(job.id) && job.name == job.id && group.name == "run" && task.name == "run";
    return has_plain_names ? "" : "have the names that `job submit -here` gives it";
}

Result<void> check_item_resources(const model::Resources& asked) {
    // Otherwise a member could take a node's memory without reserving it, and outside any quota.
    const bool is_limit_near_reservation =
        asked.memory_max_mb >= 0 && (asked.memory_max_mb <= model::kItemMemoryMbMin ||
                                     asked.memory_max_mb / 2 <= asked.memory_mb);
    if (!is_limit_near_reservation) {
        return fail(
            ErrorCode::InvalidArgument, "an item must reserve at least half of its memory limit"
        );
    }
    return {};
}

/// Removes the labels and numbers, for which no list of keys can be written, after checking them.
Result<void> take_labels(StringMap& meta) {
    std::size_t count = 0;
    std::size_t bytes = 0;
    for (const auto& [key, value] : meta) {
        if (!key.starts_with(model::kLabelMetaPrefix)) {
            continue;
        }
        // Administrators' terminals show them.
        const auto is_control = [](unsigned char c) { return c < ' ' && c != '\n' && c != '\t'; };
        if (!is_portable_name(key.substr(model::kLabelMetaPrefix.size())) ||
            std::ranges::any_of(value, is_control)) {
            return fail(
                ErrorCode::InvalidArgument,
                "a label needs a name of letters, digits and \"-_.@\", and a value without control "
                "characters"
            );
        }
        ++count;
        bytes += key.size() + value.size();
    }
    if (count > kLabelsMax || bytes > kLabelBytesMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "the job has {} labels of {} bytes, but the limits are {} and {}",
            count,
            bytes,
            kLabelsMax,
            kLabelBytesMax
        );
    }
    std::erase_if(meta, [](const auto& entry) {
        // The state replaces the numbers that a client sends.
        return entry.first.starts_with(model::kLabelMetaPrefix) ||
               entry.first == model::kNumbersMeta;
    });
    return {};
}

/// Rejects a new dependency that could never be met, because it names no earlier batch job.
Result<void> check_new_predecessors(const model::Job& job, const Context& context) {
    const auto old = job.after.empty() ? nullptr : context.state.job(job.namespace_, job.id);
    std::size_t count = 0;
    for (const model::Dependency& dependency : job.after) {
        const std::string_view id = server::predecessor_id(dependency);
        if (id.empty()) {
            continue;
        }
        if (++count > kPredecessorsMax) {
            return fail(
                ErrorCode::InvalidArgument, "a job can wait for at most {} others", kPredecessorsMax
            );
        }
        if (old != nullptr && std::ranges::count(old->after, dependency) > 0) {
            continue;
        }
        const Index before = old != nullptr ? old->create_index : Index(UINT64_MAX);
        const auto other = context.state.job(job.namespace_, id);
        const bool never_ends =
            other != nullptr && (other->type != "batch" || !is_scheduled(*other));
        const char* const problem =
            never_ends ? "is not a batch job that runs once"
            : other != nullptr && other->create_index >= before
                ? "was not submitted before this one"
            : server::predecessor_state(context.state, job.namespace_, id, before) ==
                    server::PredecessorState::Unknown
                ? "does not exist"
                : nullptr;
        if (problem != nullptr) {
            return fail(
                ErrorCode::InvalidArgument, "cannot wait for job \"{}\", because it {}", id, problem
            );
        }
    }
    return {};
}

}  // namespace

Result<void> prepare_hold(model::Job& job, const Context& context) {
    if (!has_user_task(job) || context.state.job(job.namespace_, job.id) != nullptr) {
        return fail(
            ErrorCode::InvalidArgument,
            "only a new job of `job submit -here` can be submitted on hold"
        );
    }
    // A hold is the pause of a run, which only workflows have.
    if (!model::is_workflow(job)) {
        job.on_failure = "finish";
    }
    return {};
}

Result<void> keep_array_results(model::Job& job, const model::Job* resumed) {
    const auto is_submitted_array = [](const model::Job& one) {
        const model::Submission submission = model::submission_of(one);
        return submission.is_submitted && submission.is_array;
    };
    if (resumed == nullptr || !is_submitted_array(*resumed) || !is_submitted_array(job)) {
        return fail(
            ErrorCode::InvalidArgument, "KeepResults is only for resuming an array of `job submit`"
        );
    }
    state::continue_work(job, *resumed);
    return {};
}

void drop_default_disk(model::Job& job) {
    if (!model::submission_of(job).runs_as_submitter) {
        return;
    }
    auto& disk = job.task_groups.front().ephemeral_disk;
    if (disk && disk->size_mb == kDefaultDiskMb) {
        disk->size_mb = 0;
    }
}

Result<void> check_named_inputs(
    const model::Job& job, const model::StoredInputs* given, const Context& context
) {
    if (given == nullptr) {
        return {};
    }
    if (!state::has_large_arrays(context.state)) {
        return fail(
            ErrorCode::InvalidArgument,
            "an array can have only {} inputs until the upgrade is final: {}",
            model::kListedInputsMax,
            state::kRaiseLevelAdvice
        );
    }
    if (job.task_groups.size() != 1 || job.task_groups[0].each != model::each_of(*given)) {
        return fail(ErrorCode::InvalidArgument, "the job's each does not name the given Inputs");
    }
    return model::check_stored_inputs(*given);
}

Result<void> check_may_submit_here(const Context& context) {
    if (context.agent->acl_enabled && !caller_of(context).member) {
        return fail(
            ErrorCode::PermissionDenied,
            "with access control, -here is for the members of a Unix group, and not for root: run "
            "`sudo nomad-lite install -users GROUP` on this machine, join that group, and log in "
            "again"
        );
    }
    return {};
}

Result<void> check_submitter_job(const model::Job& job, const Context& context) {
    const bool is_owned = model::is_member_namespace(job.namespace_);
    if (!is_owned && !has_user_task(job)) {
        return check_new_predecessors(job, context);
    }
    if ((is_owned || context.agent->acl_enabled) &&
        caller_of(context).acl->own_namespace() != job.namespace_) {
        return fail(
            ErrorCode::PermissionDenied,
            "only a team's members can register jobs that run as them, each in their own namespace"
        );
    }
    if (job.type != "batch" || job.task_groups.size() != 1 ||
        job.task_groups[0].tasks.size() != 1 || !has_user_task(job)) {
        return fail(
            ErrorCode::InvalidArgument,
            "{} only for the jobs of `job submit -here`",
            is_owned ? "a member's namespace is" : "the driver \"user\" is"
        );
    }
    if (const auto rule = is_owned ? unmet_member_rule(job, context) : ""; !rule.empty()) {
        return fail(ErrorCode::InvalidArgument, "a member's job must {}", rule);
    }
    if (const auto& resources = job.task_groups[0].tasks[0].resources) {
        NL_TRY_VOID(check_item_resources(*resources));
    }
    if (std::ranges::count(job.after, std::string_view(), server::predecessor_id) > 0) {
        return fail(
            ErrorCode::InvalidArgument,
            "a job that runs as its submitter can wait only for \"{}ID\"",
            model::kSubmissionDependency
        );
    }
    NL_TRY_VOID(check_new_predecessors(job, context));
    model::Job rest = job;
    if (model::submission_of(job).max_failures > 0) {
        rest.meta.erase(model::kMaxFailuresMeta);
    }
    rest.meta.erase(state::kContinuedWorkMeta);
    NL_TRY_VOID(take_labels(rest.meta));
    return check_submitter_fields("Job", wire::to_value(rest));
}

std::optional<Outcome> prepare_submitter_job(
    const model::Job& job, const Context& context, std::function<Outcome(const Context&)> retry
) {
    if (active_key(context) == nullptr) {
        return await_key(context, std::move(retry));
    }
    const Caller& caller = caller_of(context);
    if (!caller.member || caller.acl->own_namespace() != job.namespace_ ||
        context.state.namespace_(job.namespace_) != nullptr) {
        return std::nullopt;
    }
    const model::Namespace ns{
        .name = job.namespace_,
        .description = "The jobs of the Unix user " + caller.member->name,
        .meta = {{model::kMemberUidMeta, std::to_string(caller.member->uid)}}
    };
    return propose(
        commands::NamespaceUpsert{{ns}},
        context,
        [retry = std::move(retry)](const Context& now, const Applied&) { return retry(now); }
    );
}

Result<state::VariableRow> seal_environment(
    const model::Job& job, const std::string& environment, const Context& context
) {
    if (!has_user_task(job) || context.state.job(job.namespace_, job.id) != nullptr) {
        return fail(
            ErrorCode::InvalidArgument, "only a new job of `job submit -here` takes an environment"
        );
    }
    NL_TRY(const Bytes entries, base64_decode(environment));
    if (entries.size() > model::kEnvironmentBytesMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "the environment has {} bytes, but the limit is {}: unset its largest variables",
            entries.size(),
            model::kEnvironmentBytesMax
        );
    }
    const policy::RootKey* key = active_key(context);
    NL_ASSERT(key != nullptr);
    state::VariableRow row;
    row.meta.namespace_ = job.namespace_;
    row.meta.path = model::environment_path(job.id);
    row.key_id = key->id;
    row.data.bytes = policy::seal_items(
        *key,
        job.namespace_,
        row.meta.path,
        {{model::kEnvironmentItem, environment}},
        {context.secret_entropy.data(), context.secret_entropy.size()}
    );
    return row;
}

}  // namespace nl::api
