#include "state/commands/job.h"

#include "base/error_reason.h"
#include "state/apply/applied_level.h"
#include "state/apply/applying.h"
#include "state/apply/item_controls.h"
#include "state/apply/item_records.h"
#include "state/apply/item_sequences.h"
#include "state/apply/scaling_policies.h"
#include "state/apply/stored_inputs.h"
#include "state/apply/version_values.h"
#include "state/commands/apply_job.h"
#include "state/commands/array_changes.h"
#include "state/commands/job_amendment.h"
#include "state/commands/run.h"
#include "state/commands/settings.h"
#include "state/launch_times.h"
#include "state/queries/items.h"

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <utility>

namespace nl::state::commands {
namespace {

using model::Job;

std::shared_ptr<const Job> find_job(Applying& a, std::string_view ns, std::string_view id) {
    const JobRow* row = a.tables().jobs.find<JobByName>({ns, id});
    return row == nullptr ? nullptr : row->job;
}

void put_eval(Applying& a, Box<model::Evaluation> eval, Index job_modify_index) {
    if (eval) {
        eval->job_modify_index = job_modify_index;
        a.put_eval(std::move(*eval));
    }
}

Range<AllocRow> allocs_of(Applying& a, const Job& job) {
    return a.tables().allocs.owned<AllocByJob>(
        JobOwnedKey::of(job.namespace_, job.id, Uuid{}),
        JobOwnedKey::of(job.namespace_, job.id, kLastUuid),
        [&](const AllocRow& row) {
            const Job& of = *row.origin->share->job;
            return of.id == job.id && of.namespace_ == job.namespace_;
        }
    );
}

Result<void> check_index(
    Applying& a, const std::shared_ptr<const Job>& known, const JobRegister& command
) {
    if (!command.enforce_index) {
        return {};
    }
    const Index wanted = command.check_index;
    if (known == nullptr && wanted != Index(0)) {
        return fail(
            ErrorReason::JobIndexConflict,
            ErrorCode::Conflict,
            "Enforcing job modify index {}: job does not exist",
            wanted
        );
    }
    if (known != nullptr && wanted == Index(0)) {
        return fail(
            ErrorReason::JobIndexConflict,
            ErrorCode::Conflict,
            "Enforcing job modify index 0: job already exists"
        );
    }
    if (known != nullptr && known->job_modify_index != wanted) {
        a.effects().conflict_index = known->job_modify_index;
        return fail(
            ErrorReason::JobIndexConflict,
            ErrorCode::Conflict,
            "Enforcing job modify index {}: job exists with conflicting job modify index: {}",
            wanted,
            known->job_modify_index
        );
    }
    return {};
}

std::size_t kept_versions(std::uint32_t given) {
    return given != 0 ? given : kKeptJobVersions;
}

using JobVersions = std::vector<std::pair<Slot, std::shared_ptr<const Job>>>;

/// Returns the current version, those that allocations run, and the stable one that the current
/// version rolls back to. Pruning one of these would drop placements or hide a rollback.
std::set<std::uint64_t> versions_in_use(Applying& a, const Job& current, const JobVersions& all) {
    std::set<std::uint64_t> used{current.version};
    for (const AllocView alloc : allocs_of(a, current)) {
        if (!alloc.terminal() && alloc.job().create_index == current.create_index) {
            used.insert(alloc.job().version);
        }
    }
    for (auto at = all.rbegin(); at != all.rend() && !current.stable; ++at) {
        if (at->second->stable && !spec_changed(*at->second, current)) {
            used.insert(at->second->version);
            break;
        }
    }
    return used;
}

/// Returns the newest version that worked and differs from the current one in more than its counts,
/// or null.
const Job* previous_release(const Job& current, const JobVersions& all) {
    for (auto at = all.rbegin(); at != all.rend(); ++at) {
        Job scaled = *at->second;
        bool has_deployment = false;
        for (model::TaskGroup& group : scaled.task_groups) {
            has_deployment = has_deployment || (group.update && group.update->max_parallel > 0);
            const auto same = std::ranges::find(current.task_groups, group.name, &model::TaskGroup::name);
            if (same != current.task_groups.end()) {
                group.count = same->count;
                group.scaling = same->scaling;
            }
        }
        const bool has_worked = (scaled.stable || !has_deployment) && !scaled.stop;
        scaled.stop = current.stop;
        if (has_worked && spec_changed(scaled, current)) {
            return at->second.get();
        }
    }
    return nullptr;
}

/// Keeps the newest versions, tagged ones, those in use, and one stable version to go back to.
void prune_versions(Applying& a, const std::string& ns, const std::string& id, std::size_t kept) {
    auto& table = a.tables().job_versions;
    JobVersions untagged;
    const auto range = table.range<VersionById>({ns, id, 0}, {ns, id, UINT64_MAX});
    for (auto it = range.begin(); it != range.end(); ++it) {
        if (!(*it).job->version_tag) {
            untagged.emplace_back(it.slot(), (*it).job);
        }
    }
    std::set<std::uint64_t> used;
    std::optional<std::uint64_t> release;
    if (untagged.size() > kept && feature_level(a.tables()) >= kLevelOfVersionsInUse) {
        if (const auto current = find_job(a, ns, id)) {
            used = versions_in_use(a, *current, untagged);
            const bool keeps_release = kept > 1 && feature_level(a.tables()) >= kKeptReleaseLevel;
            if (const Job* previous = keeps_release ? previous_release(*current, untagged) : nullptr) {
                release = previous->version;
                used.insert(previous->version);
            }
        }
    }
    auto stable = std::ranges::count_if(untagged, [](const auto& v) { return v.second->stable; });
    std::size_t left = untagged.size();
    // Oldest first.
    for (const auto& [slot, job] : untagged) {
        if (left <= kept || used.contains(job->version) || (job->stable && stable == 1)) {
            continue;
        }
        Change& change = a.note(TableId::JobVersions, Change::Kind::Delete);
        change.namespace_ = ns;
        change.key = id;
        change.job_id = id;
        table.erase(a.heap(), slot);
        stable -= job->stable ? 1 : 0;
        --left;
    }
    prune_value_sets(a, ns, id);
    prune_inputs(a, ns, id);
    auto& submissions = a.tables().job_submissions;
    const auto slots = submissions.range<SubmissionById>({ns, id, 0}, {ns, id, UINT64_MAX}).slots();
    for (std::size_t i = 0; i + kept < slots.size(); ++i) {
        if (submissions.at(slots[i])->version == release) {
            continue;
        }
        a.touch(TableId::JobSubmissions);
        submissions.erase(a.heap(), slots[i]);
    }
}

void put_submission(Applying& a, const Box<model::JobSubmission>& submission, const Job& job) {
    if (!submission) {
        return;
    }
    model::JobSubmission row = *submission;
    row.namespace_ = job.namespace_;
    row.job_id = job.id;
    row.version = job.version;
    row.job_modify_index = job.job_modify_index;
    auto& table = a.tables().job_submissions;
    const Slot slot = table.slot_of<SubmissionById>({job.namespace_, job.id, job.version});
    a.touch(TableId::JobSubmissions);
    table.put(a.heap(), slot, std::move(row));
}

/// The child of the job's parent that was dispatched with the same idempotency token.
const JobRow* same_dispatch(Applying& a, const std::shared_ptr<const Job>& job) {
    const JobRow row{job};
    return JobByToken::has(row) ? a.tables().jobs.find<JobByToken>(JobByToken::key(row)) : nullptr;
}

/// A command is decoded for one use: what nobody else holds is taken from it and not copied. The
/// object itself is never const (std::make_shared, codec).
Job take_or_copy(std::shared_ptr<const Job>&& job) {
    return job.use_count() == 1 ? std::move(const_cast<Job&>(*job)) : *job;
}

/// Stores a new version of the job and returns its job_modify_index.
Index store_version(Applying& a, const std::shared_ptr<const Job>& known, JobRegister&& command) {
    Job job = take_or_copy(std::move(command.job));
    job.create_index = known != nullptr ? known->create_index : a.index();
    job.version = known != nullptr ? std::max(job.version, known->version + 1) : 0;
    job.modify_index = a.index();
    job.job_modify_index = a.index();
    job.stable = false;
    job.version_tag.reset();
    if (known != nullptr) {
        job.dispatch_idempotency_token = known->dispatch_idempotency_token;
    }
    if (job.submit_time == 0) {
        job.submit_time = a.time().unix_ns;
    }
    // A backlog of children shares its parent's groups, which are most of a job's memory.
    if (const auto parent = job.parent_id.empty() ? nullptr : find_job(a, job.namespace_, job.parent_id);
        parent != nullptr && parent->task_groups == job.task_groups) {
        job.task_groups = parent->task_groups;
    }
    // An array's pause belongs to its run, while a parent's also holds for later versions.
    const bool is_parent = job.periodic || (job.parameterized_job && !job.dispatched);
    model::JobSummary& summary = a.make_summary(job);
    summary.node_faults.clear();
    summary.paused = summary.paused && (is_parent || feature_level(a.tables()) < kItemRecordsLevel);
    const std::shared_ptr<const Job> stored = a.put_job(std::move(job));
    a.put_job_version(stored);
    put_submission(a, command.submission, *stored);
    put_scaling_policies(a, *stored);
    a.begin_run(*stored, command.resume);
    if (const model::Run* run =
            command.hold
                ? run_of_items(a.tables(), stored->namespace_, stored->id, version_of_job(*stored))
                : nullptr) {
        static_cast<void>(apply(a, RunControl{.run = run->id, .pause = true}));
    }
    if (command.resume) {
        resume_items(a, *stored);
    }
    if (known != nullptr) {
        prune_versions(a, stored->namespace_, stored->id, kept_versions(command.keep_versions));
    }
    return a.index();
}

/// Gives the steps of the version's run the counts that an amendment has set.
void resize_steps(Applying& a, const Job& known, const Job& amended, const model::Run& run) {
    if (feature_level(a.tables()) < kItemRecordsLevel) {
        return;
    }
    bool has_changed = false;
    for (std::size_t i = 0; i < amended.task_groups.size(); ++i) {
        const model::TaskGroup& group = amended.task_groups[i];
        const model::RunStep* row = a.tables().run_steps.find<StepByName>({run.id, group.name});
        if (row != nullptr && group.count != known.task_groups[i].count) {
            model::RunStep step = *row;
            step.count = group.count;
            step.items = step.items.is_null() ? step.items : group.each;
            std::erase_if(step.reused, [&](const auto& item) { return item.index >= group.count; });
            std::erase_if(step.cancelled, [&](std::uint32_t index) {
                return index >= group.count;
            });
            a.put_run_step(std::move(step));
            has_changed = true;
        }
    }
    if (has_changed) {
        a.put_run(run);
    }
}

/// Replaces the job's current version, so that its run goes on (job_amendment.h).
Index amend_version(Applying& a, const Job& known, JobRegister&& command) {
    Job job = take_or_copy(std::move(command.job));
    job.version = known.version;
    job.job_modify_index = a.index();
    job.stable = known.stable;
    job.version_tag = known.version_tag;
    job.dispatch_idempotency_token = known.dispatch_idempotency_token;
    // Output files are stored under the submit time of their run.
    if (feature_level(a.tables()) >= kItemRecordsLevel &&
        !std::ranges::all_of(job.task_groups, [](const auto& group) { return group.output.empty(); })) {
        job.submit_time = known.submit_time;
    }
    if (job.submit_time == 0) {
        job.submit_time = a.time().unix_ns;
    }
    const std::shared_ptr<const Job> stored = a.put_job(std::move(job));
    a.put_job_version(stored);
    put_submission(a, command.submission, *stored);
    put_scaling_policies(a, *stored);
    if (const auto* run = run_of_items(a.tables(), known.namespace_, known.id, version_of_job(known))) {
        resize_steps(a, known, *stored, *run);
    } else {
        // A first max_parallel makes the job a workflow, whose run takes over the existing items.
        a.begin_run(*stored, false);
    }
    std::vector<AllocRow> live;
    for (const AllocView alloc : allocs_of(a, known)) {
        if (alloc.job().create_index == known.create_index &&
            alloc.job().version == known.version && !alloc.client_terminal() &&
            has_same_item_limits(
                alloc.group(), stored->task_groups.at(alloc.row().origin->share->group)
            )) {
            live.push_back(alloc.row());
        }
    }
    // Preemption and the limit read an allocation's own copy of the job. An item that started with
    // other limits keeps its copy, and so those limits.
    for (AllocRow& row : live) {
        Origin origin = *row.origin;
        origin.share =
            a.share(known.namespace_, known.id, known.version, origin.share->task_group().name);
        if (origin.share != nullptr) {
            row.origin = Ref<Origin>::of(std::move(origin));
            a.put_alloc(std::move(row), false);
        }
    }
    return a.index();
}

/// Amends the version, and sends it to the nodes of its running items, which enforce the limit.
Index change_time_limit(Applying& a, const Job& known, JobRegister&& command) {
    const Index index = amend_version(a, known, std::move(command));
    std::vector<AllocRow> running;
    for (const AllocView alloc : allocs_of(a, known)) {
        if (version_of_job(alloc.job()) == version_of_job(known) && !alloc.terminal()) {
            running.push_back(alloc.row());
        }
    }
    for (AllocRow& row : running) {
        Origin origin = *row.origin;
        origin.share =
            a.share(known.namespace_, known.id, known.version, origin.share->task_group().name);
        if (origin.share != nullptr) {
            row.origin = Ref<Origin>::of(std::move(origin));
            a.put_alloc(std::move(row), true);
        }
    }
    return index;
}

bool amends(Applying& a, const Job& known, const Job& fresh) {
    const std::uint64_t level = feature_level(a.tables());
    const Range<AllocRow> allocs = allocs_of(a, known);
    return (level >= kLevelOfAmendments && only_steers(known, allocs, fresh)) ||
           (level >= kItemRecordsLevel && resizes_open_steps(a.tables(), known, allocs, fresh));
}

}  // namespace

bool spec_changed(const Job& old, const Job& fresh) {
    constexpr std::array<std::string_view, 10> kNotOfTheSpec{
        "status",
        "status_description",
        "stable",
        "version",
        "create_index",
        "modify_index",
        "job_modify_index",
        "submit_time",
        "nomad_token_id",
        "version_tag"
    };
    const auto* const base = reinterpret_cast<const char*>(&old);
    bool changed = false;
    visit_fields(old, [&](FieldInfo info, const auto& member) {
        if (!changed && std::ranges::find(kNotOfTheSpec, info.name) == kNotOfTheSpec.end()) {
            // The same member of the other job, as in base/codec.h.
            const std::ptrdiff_t offset = reinterpret_cast<const char*>(&member) - base;
            using Member = std::remove_reference_t<decltype(member)>;
            changed = member !=
                      *reinterpret_cast<Member*>(reinterpret_cast<const char*>(&fresh) + offset);
        }
    });
    return changed;
}

Result<void> apply(Applying& a, JobRegister&& command) {
    if (command.job == nullptr) {
        return fail(ErrorCode::InvalidArgument, "the job registration contains no job");
    }
    const auto known = find_job(a, command.job->namespace_, command.job->id);
    NL_TRY_VOID(check_index(a, known, command));
    if (const JobRow* other = known == nullptr ? same_dispatch(a, command.job) : nullptr) {
        return fail(
            ErrorCode::AlreadyExists, "job {} was already dispatched with the same idempotency token", other->job->id
        );
    }
    NL_TRY_VOID(store_inputs(a, *command.job, std::move(command.inputs)));
    if (known != nullptr) {
        // New limits and new inputs apply to the items that have not started.
        end_sequences(a, known->namespace_, known->id);
    }
    if (command.environment) {
        NL_TRY_VOID(apply(a, VariableApply{.variable = std::move(*command.environment)}));
    }
    if (command.values) {
        // No version names the set of an earlier release command, which has failed.
        if (!command.job->parent_id.empty()) {
            prune_value_sets(a, command.job->namespace_, command.job->parent_id);
        }
        NL_TRY_VOID(apply(a, VariableApply{.variable = std::move(*command.values)}));
    }
    command.job = with_item_numbers(
        a, std::move(command.job), known.get(), static_cast<bool>(command.environment)
    );
    Box<model::Evaluation> eval = std::move(command.eval);
    Index job_modify_index;
    const bool keeps_items = known != nullptr && feature_level(a.tables()) >= kItemRecordsLevel;
    const bool reopens = keeps_items && command.resume &&
                         has_items_to_resume(a.tables(), *known, allocs_of(a, *known));
    const bool resumes = command.resume;
    if (known != nullptr && !reopens && !spec_changed(*known, *command.job)) {
        job_modify_index = known->job_modify_index;
    } else if (known != nullptr && command.changes_time_limit) {
        job_modify_index = change_time_limit(a, *known, std::move(command));
    } else if (resumes && known != nullptr &&
               only_changes_limits(a.tables(), *known, *command.job)) {
        job_modify_index = amend_version(a, *known, std::move(command));
        const auto amended = find_job(a, known->namespace_, known->id);
        follow_new_limits(a, *known, *amended, allocs_of(a, *known));
    } else if (known != nullptr && amends(a, *known, *command.job)) {
        job_modify_index = amend_version(a, *known, std::move(command));
    } else {
        // A count that drops started items needs a new version, which keeps the finished ones.
        command.resume = command.resume || (keeps_items && only_resizes(*known, *command.job));
        job_modify_index = store_version(a, known, std::move(command));
    }
    if (resumes && known != nullptr &&
        find_job(a, known->namespace_, known->id)->version == known->version) {
        retry_failed_items(a, *known, allocs_of(a, *known));
    }
    put_eval(a, std::move(eval), job_modify_index);
    return {};
}

Result<void> apply(Applying& a, const JobRegister& command) {
    return apply(a, JobRegister(command));
}

Result<void> apply(Applying& a, JobBatchRegister&& command) {
    for (const JobRegister& one : command.jobs) {
        if (one.job == nullptr) {
            return fail(ErrorCode::InvalidArgument, "an entry of the batch registration contains no job");
        }
    }
    for (JobRegister& one : command.jobs) {
        static_cast<void>(apply(a, std::move(one)));
    }
    return {};
}

Result<void> apply(Applying& a, const JobBatchRegister& command) {
    return apply(a, JobBatchRegister(command));
}

Result<void> apply(Applying& a, const JobDeregister& command) {
    const auto known = find_job(a, command.namespace_, command.job_id);
    if (known != nullptr && command.no_shutdown_delay) {
        std::vector<AllocRow> rows;
        for (const AllocView alloc : allocs_of(a, *known)) {
            if (!alloc.terminal()) {
                rows.push_back(alloc.row());
            }
        }
        for (AllocRow& row : rows) {
            AllocDetails details = all_details(row);
            details.desired_transition.no_shutdown_delay = true;
            set_details(row, std::move(details));
            a.put_alloc(std::move(row), true);
        }
    }
    Index job_modify_index = known != nullptr ? known->job_modify_index : Index(0);
    if (known != nullptr && command.purge) {
        a.remove_job(command.namespace_, command.job_id);
    } else if (known != nullptr && !known->stop) {
        Job job = *known;
        job.stop = true;
        job.submit_time = a.time().unix_ns;
        // Nobody is to scale what does not run.
        for (model::TaskGroup& group : job.task_groups) {
            if (group.scaling) {
                group.scaling->enabled = false;
            }
            for (model::Task& task : group.tasks) {
                for (model::ScalingPolicy& policy : task.scaling_policies) {
                    policy.enabled = false;
                }
            }
        }
        const model::JobSubmission* source =
            a.tables().job_submissions.find<SubmissionById>({job.namespace_, job.id, job.version});
        Box<model::JobSubmission> submission;
        if (source != nullptr) {
            submission = *source;
        }
        job_modify_index = store_version(
            a,
            known,
            {.job = std::make_shared<const Job>(std::move(job)),
             .submission = std::move(submission),
             .keep_versions = command.keep_versions}
        );
    }
    put_eval(a, command.eval, job_modify_index);
    return {};
}

Result<void> apply(Applying& a, const JobsReap& command) {
    for (const JobRef& ref : command.jobs) {
        const auto known = find_job(a, ref.namespace_, ref.job_id);
        const bool is_meant =
            ref.job_modify_index == Index(0) || (known != nullptr && known->status == "dead" &&
                                                 known->job_modify_index == ref.job_modify_index);
        if (is_meant) {
            a.remove_job(ref.namespace_, ref.job_id);
        }
    }
    return {};
}

Result<void> apply(Applying& a, const JobStability& command) {
    const JobVersionRow* row = a.tables().job_versions.find<VersionById>(
        {command.namespace_, command.job_id, command.version}
    );
    if (row == nullptr) {
        return fail(
            ErrorCode::FailedPrecondition,
            "job \"{}\" in namespace \"{}\" at version {} not found",
            command.job_id,
            command.namespace_,
            command.version
        );
    }
    Job version = *row->job;
    version.stable = command.stable;
    version.modify_index = a.index();
    a.put_job_version(std::make_shared<const Job>(std::move(version)));
    const auto current = find_job(a, command.namespace_, command.job_id);
    if (current != nullptr && current->version == command.version) {
        Job job = *current;
        job.stable = command.stable;
        a.put_job(std::move(job));
    }
    return {};
}

Result<void> apply(Applying& a, const JobVersionTagSet& command) {
    const auto& table = a.tables().job_versions;
    std::shared_ptr<const Job> target;
    for (const JobVersionRow& row : table.range<VersionById>(
             {command.namespace_, command.job_id, 0},
             {command.namespace_, command.job_id, UINT64_MAX}
         )) {
        const bool named =
            row.job->version_tag &&
            row.job->version_tag->name == (command.tag ? command.tag->name : command.remove);
        if (command.tag && named && row.job->version != command.version) {
            return fail(
                ErrorCode::AlreadyExists,
                "tag \"{}\" already exists on a different version of job \"{}\"",
                command.tag->name,
                command.job_id
            );
        }
        if (command.tag ? row.job->version == command.version : named) {
            target = row.job;
        }
    }
    if (target == nullptr) {
        return command.tag ? fail(
                                 ErrorCode::NotFound,
                                 "job \"{}\" version {} not found",
                                 command.job_id,
                                 command.version
                             )
                           : fail(
                                 ErrorCode::NotFound,
                                 "tag \"{}\" not found for job \"{}\"",
                                 command.remove,
                                 command.job_id
                             );
    }
    Job job = *target;
    if (command.tag) {
        job.version_tag = *command.tag;
        if (job.version_tag->tagged_time == 0) {
            job.version_tag->tagged_time = a.time().unix_ns;
        }
    } else {
        job.version_tag.reset();
    }
    job.modify_index = a.index();
    const std::uint64_t version = job.version;
    const Box<model::JobVersionTag> tag = job.version_tag;
    a.put_job_version(std::make_shared<const Job>(std::move(job)));
    const auto current = find_job(a, command.namespace_, command.job_id);
    if (current != nullptr && current->version == version) {
        Job newest = *current;
        newest.version_tag = tag;
        a.put_job(std::move(newest));
    }
    prune_versions(a, command.namespace_, command.job_id, kept_versions(command.keep_versions));
    return {};
}

Result<void> apply(Applying& a, const JobScale& command) {
    if (command.registration) {
        NL_TRY_VOID(apply(a, *command.registration));
    }
    auto& table = a.tables().scaling_events;
    const Slot slot = table.slot_of<EventsById>({command.namespace_, command.job_id, {}});
    ScalingEventsRow row = slot == kNoSlot ? ScalingEventsRow{} : *table.at(slot);
    row.namespace_ = command.namespace_;
    row.job_id = command.job_id;
    row.modify_index = a.index();
    auto& events = row.groups[command.group];
    model::ScalingEvent event = command.event;
    event.create_index = a.index();
    if (event.time == 0) {
        event.time = a.time().unix_ns;
    }
    events.insert(events.begin(), std::move(event));
    if (events.size() > kMaxScalingEvents) {
        events.resize(kMaxScalingEvents);
    }
    Change& change = a.note(TableId::ScalingEvents, Change::Kind::Update);
    change.namespace_ = command.namespace_;
    change.key = command.job_id;
    change.job_id = command.job_id;
    table.put(a.heap(), slot, std::move(row));
    return {};
}

Result<void> apply(Applying& a, const PeriodicLaunchUpsert& command) {
    auto& table = a.tables().periodic_launches;
    PeriodicLaunch row = command.launch;
    const Slot slot = table.slot_of<LaunchById>({row.namespace_, row.job_id, {}});
    const PeriodicLaunch* known = slot == kNoSlot ? nullptr : table.at(slot);
    const bool follows = row.followed != Index{};
    const bool corrects = known != nullptr && !follows && is_in_far_future(known->launch, a.time()) &&
                          feature_level(a.tables()) >= kLevelOfCorrectedLaunches;
    const bool is_done = known != nullptr && !corrects && !command.sets_suspension &&
                         (follows ? known->followed >= row.followed : known->launch >= row.launch);
    if (is_done || find_job(a, row.namespace_, row.job_id) == nullptr) {
        return {};
    }
    if (known != nullptr && !command.sets_suspension) {
        row.suspended_until = known->suspended_until;
    }
    // The suspension may have begun after the launch was proposed.
    const bool is_suspended = row.launch < row.suspended_until;
    // A job may be launched by both: neither makes the other miss its turn.
    if (command.sets_suspension) {
        row.launch = known != nullptr ? known->launch : WallTime{};
        row.followed = known != nullptr ? known->followed : Index{};
    } else if (follows) {
        row.launch = known != nullptr ? known->launch : WallTime{};
    } else if (known != nullptr) {
        row.followed = known->followed;
    }
    if (command.registration && !is_suspended) {
        NL_TRY_VOID(apply(a, *command.registration));
    }
    a.stamp(row, slot == kNoSlot ? nullptr : table.at(slot));
    Change& change = a.note(
        TableId::PeriodicLaunches, slot == kNoSlot ? Change::Kind::Create : Change::Kind::Update
    );
    change.namespace_ = row.namespace_;
    change.key = row.job_id;
    table.put(a.heap(), slot, std::move(row));
    return {};
}

}  // namespace nl::state::commands
