#include "state/queries/items.h"

#include "base/check.h"
#include "base/codec.h"
#include "model/allocation/event_cause.h"
#include "model/allocation/task_event_words.h"
#include "model/runs/item_indexes.h"
#include "model/runs/node_faults.h"
#include "model/runs/stable_hash.h"
#include "model/runs/steps.h"
#include "model/runs/submitted.h"
#include "model/runs/submitter_notes.h"
#include "state/apply/applied_level.h"
#include "state/queries/attempts.h"
#include "state/queries/continued_work.h"
#include "state/queries/instances.h"
#include "state/queries/item_attempts.h"
#include "state/tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <ranges>
#include <set>
#include <utility>

namespace nl::state {
namespace {

using model::ItemOutcome;
using model::ItemRecord;
using model::stable_hash;

constexpr std::size_t kInputBytesMax = 1024;

void append_quoted_input(std::string& out, std::string_view text) {
    out += '"';
    for (const char c : text) {
        if (static_cast<unsigned char>(c) < ' ') {
            out += fmt::format("\\u{:04x}", static_cast<unsigned>(c));
        } else {
            out += c == '"' || c == '\\' ? "\\" : "";
            out += c;
        }
    }
    out += '"';
}

/// Writes JSON. The decoders that produced the value have bounded its depth.
// NOLINTNEXTLINE(misc-no-recursion)
void append_input(std::string& out, const Value& value) {
    if (const std::string* text = value.as_string()) {
        append_quoted_input(out, *text);
    } else if (const Value::List* list = value.as_list()) {
        out += '[';
        for (const Value& one : *list) {
            out += &one == list->data() ? "" : ",";
            append_input(out, one);
        }
        out += ']';
    } else if (const Value::Map* map = value.as_map()) {
        out += '{';
        for (const auto& [key, one] : *map) {
            out += key == map->begin()->first ? "" : ",";
            append_quoted_input(out, key);
            out += ':';
            append_input(out, one);
        }
        out += '}';
    } else if (const std::int64_t* whole = value.as_int()) {
        out += fmt::to_string(*whole);
    } else if (const double* number = value.as_double()) {
        out += fmt::to_string(*number);
    } else if (const bool* flag = value.as_bool()) {
        out += *flag ? "true" : "false";
    } else {
        out += "null";
    }
}

/// Returns the limit that ended the task's last attempt, if one did.
std::optional<ItemOutcome> exceeded_limit(const model::TaskState& task) {
    std::optional<ItemOutcome> out;
    for (const model::TaskEvent& event : task.events | std::views::reverse) {
        if (event.type == "Started" || event.type == "Restarting") {
            break;
        }
        if (model::recorded_failure_cause(event) == FailureCause::RunDuration) {
            return ItemOutcome::TimedOut;
        }
        if (const auto oom = event.details.find("oom_killed");
            oom != event.details.end() && oom->second == "true") {
            out = ItemOutcome::OutOfMemory;
        }
    }
    return out;
}

ItemOutcome outcome_of_attempt(const AllocView& alloc, const Map<model::TaskState>& tasks) {
    if (alloc.client_status() == model::AllocClientStatus::Lost) {
        return ItemOutcome::Lost;
    }
    if (is_complete_by_timeout(alloc)) {
        return ItemOutcome::TimedOut;
    }
    if (alloc.client_status() == model::AllocClientStatus::Complete) {
        return has_done_its_work(alloc) ? ItemOutcome::Succeeded : ItemOutcome::Stopped;
    }
    for (const auto& [name, task] : tasks) {
        if (const auto limit = task.failed ? exceeded_limit(task) : std::nullopt) {
            return *limit;
        }
    }
    return ItemOutcome::Failed;
}

ItemByJob::Key first_item_key(Text ns, Text job_id, const VersionOfJob& version) {
    return {pair_hash(ns, job_id), ns, job_id, version.job_create_index, version.version};
}

Range<model::Run> runs_with_job_id(const Tables& tables, Text ns, Text job_id) {
    return tables.runs.owned<RunByJob>(
        JobOwnedKey::of(ns, job_id, Uuid{}),
        JobOwnedKey::of(ns, job_id, kLastUuid),
        [&](const model::Run& run) { return run.job_id == job_id && run.namespace_ == ns; }
    );
}

/// Returns the version that ran before `job` and those that it resumed, the newest first. A run
/// that started afresh may have had new data, so the results before it do not count.
std::vector<VersionOfJob> resumed_versions(const Tables& tables, const model::Job& job) {
    const std::string& ns = job.namespace_;
    std::map<VersionOfJob, bool, std::greater<>> has_resumed;
    for (const ItemRecord& record : item_records(tables, ns, job.id)) {
        has_resumed.try_emplace(version_of_job(*record.group), false);
    }
    for (const JobVersionRow& row :
         tables.job_versions.range<VersionById>({ns, job.id, 0}, {ns, job.id, UINT64_MAX})) {
        if (!row.job->stop) {
            has_resumed[version_of_job(*row.job)] = !row.reused.empty();
        }
    }
    for (const model::Run& run : runs_with_job_id(tables, ns, job.id)) {
        has_resumed[{run.job_create_index, run.job_version}] |= run.resumes;
    }
    std::vector<VersionOfJob> out;
    for (auto at = has_resumed.upper_bound(version_of_job(job)); at != has_resumed.end(); ++at) {
        out.push_back(at->first);
        if (!at->second) {
            break;
        }
    }
    return out;
}

bool continues(const model::ReusedItem& range, const model::ReusedItem& item) {
    return item.index == range.index + range.further + 1 &&
           item.earlier_index == range.earlier_index + range.further + 1 &&
           item.job_version == range.job_version && item.job_create_index == range.job_create_index;
}

/// Identifies an item of one version by its input and its index.
using InputAndIndex = std::pair<std::string_view, std::uint32_t>;

/// Returns the successes of the group's work that no later attempt has overturned.
std::map<InputAndIndex, ItemAttempt> earlier_successes(
    const Tables& tables, const model::Job& job, const model::TaskGroup& group
) {
    const std::uint64_t work = work_hash(job, group);
    const std::vector<VersionOfJob> versions = resumed_versions(tables, job);
    // Only the leader decides for a workflow. For other jobs, all servers must agree.
    const bool heeds_interruptions =
        model::is_workflow(job) || feature_level(tables) >= kArrayRepairsLevel;
    std::map<InputAndIndex, ItemAttempt> out;
    for (const VersionOfJob& version : versions | std::views::reverse) {
        for (const ItemAttempt attempt :
             item_attempts(item_records(tables, job.namespace_, job.id, version))) {
            const ItemRecord& record = *attempt.record;
            if (record.group->name != group.name) {
                continue;
            }
            const InputAndIndex key{attempt.input(), attempt.index};
            const bool was_interrupted = heeds_interruptions && !record.started.is_zero() &&
                                         record.outcome != ItemOutcome::Succeeded;
            // Each of these may have overwritten the result.
            if (record.group->work != work || model::is_failure(record.outcome) ||
                was_interrupted) {
                out.erase(key);
            } else if (record.outcome == ItemOutcome::Succeeded) {
                out.insert_or_assign(key, attempt);
            }
        }
    }
    return out;
}

}  // namespace

std::string_view outcome_name(ItemOutcome outcome) {
    switch (outcome) {
        case ItemOutcome::Succeeded:
            return "succeeded";
        case ItemOutcome::Failed:
            return "failed";
        case ItemOutcome::TimedOut:
            return "timed out";
        case ItemOutcome::OutOfMemory:
            return "out of memory";
        case ItemOutcome::Lost:
            return "lost";
        case ItemOutcome::Stopped:
            return "stopped";
        case ItemOutcome::Cancelled:
            return "cancelled";
    }
    return "";
}

bool is_complete_by_timeout(const AllocView& alloc) {
    return alloc.client_status() == model::AllocClientStatus::Complete &&
           alloc.client_description() == model::kOutOfTime;
}

bool was_requeued(const AllocView& alloc) {
    return alloc.client_status() == model::AllocClientStatus::Lost &&
           alloc.client_description() == model::kRequeuedDescription;
}

bool runs_at_most_once(const AllocView& alloc) {
    const model::Job& job = alloc.job();
    const auto& policy = alloc.group().reschedule_policy;
    const bool has_no_attempts = policy && !policy->unlimited && policy->attempts == 0;
    return job.type == "batch" && has_no_attempts && !job.gang && has_started(alloc) &&
           alloc.details().next_allocation.is_nil() && !model::is_workflow(job);
}

bool is_killed_by_drain(const AllocView& alloc) {
    if (!alloc.server_terminal() || alloc.client_status() != model::AllocClientStatus::Complete) {
        return false;
    }
    const model::DesiredTransition& requested = alloc.details().desired_transition;
    return requested.migrate.value_or(false) && requested.force_reschedule.value_or(false) &&
           runs_at_most_once(alloc);
}

bool has_failed_its_work(const AllocView& alloc) {
    return alloc.client_status() == model::AllocClientStatus::Failed ||
           is_complete_by_timeout(alloc) || is_killed_by_drain(alloc);
}

bool is_retryable(const AllocView& alloc) {
    return alloc.server_terminal() ? is_killed_by_drain(alloc) : has_failed_its_work(alloc);
}

model::DesiredTransition retry_transition(const AllocView& alloc) {
    model::DesiredTransition out;
    out.force_reschedule = true;
    if (is_killed_by_drain(alloc)) {
        // Without the drain's request, the instance is simply missing.
        out.migrate = false;
    }
    return out;
}

namespace {

std::optional<std::int64_t> reported_stdout_bytes(const model::TaskState& task) {
    for (const model::TaskEvent& event : task.events | std::views::reverse) {
        if (event.type != "Terminated") {
            continue;
        }
        const auto found = event.details.find(model::kStdoutBytesDetail);
        const std::string_view text =
            found == event.details.end() ? "" : std::string_view(found->second);
        std::int64_t bytes = 0;
        const bool is_number = std::from_chars(text.begin(), text.end(), bytes).ec == std::errc();
        return is_number ? std::optional(bytes) : std::nullopt;
    }
    return std::nullopt;
}

}  // namespace

ItemRecord record_of_attempt(const AllocView& alloc, WallTime now) {
    NL_ASSERT(alloc.client_terminal());
    const Map<model::TaskState> tasks = alloc.task_states();
    ItemRecord out{
        .index = alloc.name_index(),
        .outcome = outcome_of_attempt(alloc, tasks),
        .alloc_id = alloc.id(),
        .placed = alloc.create_index(),
        .exit_code = model::exit_code(tasks)
    };
    for (const auto& [name, task] : tasks) {
        if (task.started_at.unix_ns > 0 &&
            (out.started.is_zero() || task.started_at < out.started)) {
            out.started = task.started_at;
        }
        out.ended = std::max(out.ended, task.finished_at);
        // A node's report must not overflow the sums.
        out.cpu_time.ns +=
            std::clamp<std::int64_t>(task.cpu_time.ns, 0, INT64_MAX / 2 - out.cpu_time.ns);
        out.peak_memory_bytes = std::max(out.peak_memory_bytes, task.peak_memory_bytes);
        out.stdout_bytes = reported_stdout_bytes(task);
    }
    if (alloc.passed_items() > 0) {
        const model::LastItem& last = alloc.details().sequence->last;
        out.started = out.started + std::clamp(last.delay, Duration{}, hours(1));
        out.cpu_time = out.cpu_time - std::clamp(last.earlier_cpu_time, Duration{}, out.cpu_time);
        out.peak_memory_bytes =
            last.peak_memory_bytes > 0 ? last.peak_memory_bytes : out.peak_memory_bytes;
    }
    // The node's clock must not decide when the record expires.
    if (out.ended.unix_ns < alloc.create_time() || out.ended > now) {
        const Duration took = out.ended.is_zero() ? now - out.started : out.ended - out.started;
        out.started = out.started.is_zero() ? WallTime{} : now - took;
        out.ended = now;
    }
    out.started = std::min(out.started, out.ended);
    return out;
}

const model::RunStep* step_of_item(const Tables& tables, const AllocView& alloc) {
    const model::Job& job = alloc.job();
    const model::Run* run = run_of_items(tables, job.namespace_, job.id, version_of_job(job));
    return run == nullptr ? nullptr
                          : tables.run_steps.find<StepByName>({run->id, alloc.task_group()});
}

const model::StoredInputs* stored_inputs_of(
    const Tables& tables, const model::Job& job, const model::TaskGroup& group
) {
    const std::string_view id = model::stored_inputs_id(group.each);
    const InputsRow* row =
        id.empty() ? nullptr : tables.inputs.find<InputsById>({job.namespace_, job.id, id});
    return row == nullptr ? nullptr : &row->inputs;
}

model::Inputs inputs_of(
    const Tables& tables,
    const model::Job& job,
    const model::TaskGroup& group,
    const model::RunStep* step
) {
    if (const model::StoredInputs* stored = stored_inputs_of(tables, job, group)) {
        return model::Inputs(*stored);
    }
    return (step != nullptr && !step->items.is_null() ? step->items : group.each).as_list();
}

std::string input_text(const model::Inputs& inputs, std::uint32_t index) {
    if (index >= inputs.size()) {
        return "";
    }
    std::string out;
    if (const std::string* text = inputs.at(index).as_string()) {
        out = *text;
    } else {
        append_input(out, inputs.at(index));
    }
    if (out.size() <= kInputBytesMax) {
        return out;
    }
    std::size_t end = kInputBytesMax;
    // Continuation bytes of UTF-8 begin with the bits 10.
    while (end > 0 && (static_cast<std::uint8_t>(out[end]) & 0xc0U) == 0x80U) {
        --end;
    }
    return fmt::format("{}...{:016x}", std::string_view(out).substr(0, end), stable_hash(out));
}

std::uint64_t work_hash(const model::Job& job, const model::TaskGroup& group) {
    model::Job of_job;
    of_job.meta = job.meta;
    of_job.meta.erase(model::kMaxFailuresMeta);
    const auto continued = of_job.meta.extract(kContinuedWorkMeta);
    of_job.payload = job.payload;
    model::TaskGroup work;
    work.meta = group.meta;
    work.volumes = group.volumes;
    work.output = group.output;
    work.tasks = group.tasks;
    for (model::Task& task : work.tasks) {
        task.resources.reset();
        task.max_run_duration.reset();
        task.restart_policy.reset();
        task.log_config.reset();
        task.constraints.clear();
        task.affinities.clear();
        task.scaling_policies.clear();
        task.kill_timeout = {};
        task.shutdown_delay = {};
    }
    std::uint64_t hash = stable_hash(encode(work), stable_hash(encode(of_job)));
    if (continued && continued.mapped().ends_with(fmt::format(":{}", hash))) {
        const std::string_view text = continued.mapped();
        std::from_chars(text.begin(), text.end(), hash);
    }
    return hash;
}

void continue_work(model::Job& job, const model::Job& earlier) {
    NL_ASSERT(job.task_groups.size() == 1 && earlier.task_groups.size() == 1);
    job.meta.erase(kContinuedWorkMeta);
    const std::uint64_t own = work_hash(job, job.task_groups.front());
    if (const std::uint64_t wanted = work_hash(earlier, earlier.task_groups.front());
        wanted != own) {
        job.meta[kContinuedWorkMeta] = fmt::format("{}:{}", wanted, own);
    }
}

Range<ItemRecord> item_records(const Snapshot& snapshot) {
    return snapshot.tables().items.ordered();
}

Range<ItemRecord> item_records(const Tables& tables, Text ns, Text job_id) {
    return tables.items.range<ItemByJob>(
        first_item_key(ns, job_id, {}), first_item_key(ns, job_id, {Index(UINT64_MAX), 0})
    );
}

Range<ItemRecord> item_records(
    const Tables& tables, Text ns, Text job_id, const VersionOfJob& version
) {
    ItemByJob::Key last = first_item_key(ns, job_id, version);
    last.group = kLastText;
    return tables.items.range<ItemByJob>(first_item_key(ns, job_id, version), last);
}

Range<ItemRecord> item_records_since(const Snapshot& snapshot, WallTime since) {
    const auto first = static_cast<std::uint64_t>(std::max<std::int64_t>(since.unix_ns, 0));
    return snapshot.tables().items.range<ItemByEnd>({first, Uuid{}}, {UINT64_MAX, kLastUuid});
}

ItemOutcome worst_recorded_outcome(const Tables& tables, const model::Job& job) {
    std::map<std::pair<std::string_view, std::uint32_t>, ItemOutcome> unfinished;
    std::optional<decltype(unfinished)::key_type> succeeded;
    for (const ItemAttempt attempt :
         item_attempts(item_records(tables, job.namespace_, job.id, version_of_job(job)))) {
        const decltype(unfinished)::key_type item{attempt.record->group->name, attempt.index};
        if (attempt.record->outcome == ItemOutcome::Succeeded) {
            succeeded = item;
            unfinished.erase(item);
        } else if (item != succeeded) {
            unfinished[item] = attempt.record->outcome;
        }
    }
    ItemOutcome out = ItemOutcome::Succeeded;
    for (const auto& [item, outcome] : unfinished) {
        if (!model::is_failure(out)) {
            out = outcome;
        }
    }
    return out;
}

const model::Run* run_of_items(
    const Tables& tables, Text ns, Text job_id, const VersionOfJob& version
) {
    for (const model::Run& run : runs_with_job_id(tables, ns, job_id)) {
        if (version == VersionOfJob{run.job_create_index, run.job_version}) {
            return &run;
        }
    }
    return nullptr;
}

std::vector<model::ReusedItem> reusable_items(
    const Tables& tables,
    const model::Job& job,
    const model::TaskGroup& group,
    const model::Inputs& inputs,
    const std::function<bool(const ItemAttempt&)>& is_usable
) {
    std::vector<model::ReusedItem> out;
    // The members of a gang need each other.
    if (job.type != "batch" || job.gang || !model::runs_to_completion(job, group)) {
        return out;
    }
    auto successes = earlier_successes(tables, job, group);
    std::erase_if(successes, [&](const auto& entry) {
        return is_usable && !is_usable(entry.second);
    });
    const auto reuse = [&](std::uint32_t index, auto success) {
        const ItemAttempt attempt = success->second;
        successes.erase(success);
        const model::ReusedItem item{
            .index = index,
            .alloc_id = inputs.is_stored() ? Uuid{} : attempt.alloc_id(),
            .job_create_index = attempt.record->group->job_create_index,
            .job_version = attempt.record->group->job_version,
            .earlier_index = attempt.index
        };
        // A million entries would not fit into one command.
        if (inputs.is_stored() && !out.empty() && continues(out.back(), item)) {
            ++out.back().further;
        } else {
            out.push_back(item);
        }
    };
    const std::int64_t count = inputs ? std::ssize(inputs) : group.count;
    std::vector<std::uint32_t> others;
    for (std::uint32_t index = 0; index < count; ++index) {
        if (const auto same = successes.find({input_text(inputs, index), index});
            same != successes.end()) {
            reuse(index, same);
        } else {
            others.push_back(index);
        }
    }
    const bool may_move = inputs && !model::stores_results_by_index(job, group);
    for (std::size_t i = 0; may_move && i < others.size(); ++i) {
        const std::string input = input_text(inputs, others[i]);
        if (const auto moved = successes.lower_bound({input, 0});
            moved != successes.end() && moved->first.first == input) {
            reuse(others[i], moved);
        }
    }
    std::ranges::sort(out, {}, &model::ReusedItem::index);
    return out;
}

std::span<const model::ReusedItem> reused_items(
    const Tables& tables, const model::Job& job, std::string_view group, const model::RunStep* step
) {
    if (step != nullptr) {
        return step->reused;
    }
    const JobVersionRow* row =
        tables.job_versions.find<VersionById>({job.namespace_, job.id, job.version});
    if (row == nullptr || row->job->create_index != job.create_index) {
        return {};
    }
    const auto found = row->reused.find(group);
    return found == row->reused.end() ? std::span<const model::ReusedItem>() : found->second;
}

Index submit_index(const Snapshot& snapshot, const model::Job& job) {
    if (job.version == 0) {
        return job.create_index;
    }
    const JobVersionRow* row =
        snapshot.tables().job_versions.find<VersionById>({job.namespace_, job.id, job.version});
    return row != nullptr && row->submitted != Index{} ? row->submitted : job.job_modify_index;
}

}  // namespace nl::state
