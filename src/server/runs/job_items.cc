#include "server/runs/job_items.h"

#include "base/check.h"
#include "model/runs/steps.h"
#include "model/runs/submission.h"
#include "model/runs/submission_numbers.h"
#include "model/runs/submitter_notes.h"
#include "model/stored_phrases.h"
#include "sched/reconcile/item_reruns.h"
#include "server/runs/run_waits.h"
#include "state/queries/item_attempts.h"
#include "state/queries/item_controls.h"
#include "state/queries/job_allocs.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <span>
#include <utility>

namespace nl::server {
namespace {

using model::ItemOutcome;
using model::ItemRecord;

constexpr std::int64_t kUnsampledItemsMax = 10'000;
constexpr std::int64_t kSampledItemsMax = 1000;

/// What is known of one item.
struct ItemAttempts {
    /// The finished attempt that decides the outcome, or null.
    const ItemRecord* record{nullptr};
    std::optional<state::AllocView> live{};
    /// The index under which that attempt ran.
    std::uint32_t index{0};
    std::uint16_t count{0};
    bool is_reused{false};

    /// A duplicate that was stopped or lost does not undo a success.
    void add(const state::ItemAttempt& attempt) {
        const ItemRecord& next = *attempt.record;
        ++count;
        const bool is_void = record != nullptr && record->outcome == ItemOutcome::Succeeded &&
                             next.outcome != ItemOutcome::Succeeded &&
                             !model::is_failure(next.outcome);
        if (record == nullptr || (record->placed <= next.placed && !is_void)) {
            record = &next;
            index = attempt.index;
        }
    }
};

/// Counts the items, and lists those that were asked for.
class ItemList {
public:
    ItemList(
        std::string_view ns,
        std::string_view id,
        std::uint64_t version,
        ListedItems listed,
        const ItemPage& page
    )
        : listed_(listed),
          page_(page),
          out_{.job_id = std::string(id), .namespace_ = std::string(ns), .job_version = version} {}

    /// `outcome` is unset for an item that waits or runs. Returns the entry to fill in, or null.
    JobItem* add(
        std::uint32_t index, std::optional<ItemOutcome> outcome, const ItemAttempts& known
    ) {
        const bool has_failed = outcome && model::is_failure(*outcome);
        const bool has_succeeded = outcome == ItemOutcome::Succeeded;
        const std::int64_t position = out_.total++;
        const std::int64_t alike =
            ++(has_failed      ? out_.failed
               : has_succeeded ? out_.succeeded
               : outcome       ? out_.stopped
               : known.live    ? out_.running
                               : out_.waiting);
        out_.reused += known.is_reused ? 1 : 0;
        out_.cancelled += outcome == ItemOutcome::Cancelled ? 1 : 0;
        has_lost_ = has_lost_ || outcome == ItemOutcome::Lost;
        has_started_ = has_started_ || known.count > 0;
        if (listed_ == ListedItems::None || (listed_ == ListedItems::Failed && !has_failed) ||
            (listed_ == ListedItems::Unfinished && outcome) ||
            (listed_ == ListedItems::Sample && alike > kSampledItemsMax) || position < page_.from ||
            (!page_.indexes.empty() && !page_.indexes.contains(index))) {
            return nullptr;
        }
        if (page_.on_waiting && !outcome && !known.live) {
            page_.on_waiting(index);
            return nullptr;
        }
        if (out_.items.size() >= page_.size) {
            out_.next = out_.next > 0 ? out_.next : position;
            return nullptr;
        }
        JobItem& item = out_.items.emplace_back();
        item.index = index;
        item.outcome = outcome ? state::outcome_name(*outcome) : known.live ? "running" : "waiting";
        item.job_version = out_.job_version;
        item.reused = known.is_reused;
        item.attempts = known.count;
        if (outcome && known.record != nullptr) {
            fill(item, state::ItemAttempt{known.record, known.index}.alone());
        } else if (!outcome && known.live && known.live->open_sequence() != nullptr) {
            // The allocation may be at another item by now, which no signal for this one may reach.
            item.alloc_id = model::item_id({known.live->id(), index - known.live->name_index()});
            item.stopping = known.live->server_terminal();
        } else if (!outcome && known.live) {
            item.alloc_id = known.live->id();
            item.stopping = known.live->server_terminal();
            for (const auto& [name, task] : known.live->task_states()) {
                item.start_time = std::max(item.start_time, task.started_at.unix_ns);
            }
        }
        return &item;
    }

    /// Counts items of which nothing else is known.
    void add_unlisted(std::int64_t stopped, std::int64_t reused) {
        out_.total += stopped + reused;
        out_.stopped += stopped;
        out_.succeeded += reused;
        out_.reused += reused;
    }

    /// `run` is the workflow's run, or null.
    JobItems finish(const model::Run* run, bool is_over) {
        NL_ASSERT(
            out_.total == out_.waiting + out_.running + out_.succeeded + out_.failed + out_.stopped
        );
        if (run != nullptr ? run->state == model::RunState::Running
                           : !is_over || out_.running > 0) {
            out_.status = has_started_ ? "running" : "pending";
        } else if (run != nullptr) {
            out_.status = run->state == model::RunState::Succeeded ? "complete"
                                                                   : model::to_string(run->state);
        } else {
            out_.status = out_.failed > 0    ? "failed"
                          : has_lost_        ? "lost"
                          : out_.stopped > 0 ? "stopped"
                                             : "complete";
        }
        return std::move(out_);
    }

private:
    static void fill(JobItem& item, const ItemRecord& record) {
        item.exit_code = record.exit_code;
        item.alloc_id = record.alloc_id;
        item.start_time = record.started.unix_ns;
        item.end_time = record.ended.unix_ns;
        item.cpu_time = record.cpu_time;
        item.peak_memory_bytes = record.peak_memory_bytes;
        item.stdout_bytes = record.stdout_bytes;
        if (record.group != nullptr) {
            item.job_version = record.group->job_version;
            item.memory_mb = record.group->memory_mb;
        }
    }

    ListedItems listed_;
    const ItemPage& page_;
    JobItems out_;
    bool has_lost_{false};
    bool has_started_{false};
};

/// Returns true if a job that goes on will run the item again after this attempt.
bool will_run_again(
    const state::Snapshot& snapshot, const ItemRecord& record, const model::RunStep* step
) {
    const bool has_succeeded = record.outcome == ItemOutcome::Succeeded;
    if (step != nullptr && record.placed < step->since) {
        return !has_succeeded || !step->keeps_results;
    }
    const auto alloc = has_succeeded ? std::nullopt : snapshot.alloc(record.alloc_id);
    if (!alloc || !alloc->client_terminal()) {
        return !has_succeeded && !model::is_failure(record.outcome);
    }
    return sched::item_runs_again(snapshot, *alloc);
}

/// The attempts of a stored version's items.
class VersionAttempts {
public:
    VersionAttempts(const state::Snapshot& snapshot, const model::Job& job, const model::Run* run)
        : snapshot_(snapshot), job_(job), run_(run) {
        for (const model::TaskGroup& group : job.task_groups) {
            const model::RunStep* step = step_of(group);
            const std::int64_t count = step != nullptr ? step->count : group.count;
            if (model::runs_to_completion(job, group) && count > 0) {
                items_[group.name].resize(static_cast<std::size_t>(count));
                add_reused(group.name, step);
            }
        }
        const state::VersionOfJob version = state::version_of_job(job);
        for (const ItemRecord& record : records_of(version)) {
            for (std::uint32_t index = record.index;
                 ItemAttempts & item : part(record.group->name, index, record.passed.size())) {
                item.add({&record, index++});
            }
        }
        state::visit_allocs_of_job(
            snapshot,
            job.namespace_,
            job.id,
            [&](const state::AllocView& alloc) {
                if (state::version_of_job(alloc.job()) == version) {
                    add_alloc(alloc);
                }
            }
        );
    }

    const model::RunStep* step_of(const model::TaskGroup& group) const {
        return run_ == nullptr ? nullptr : snapshot_.run_step(run_->id, group.name);
    }
    /// Returns `count` items from `first` on, or at least one, as far as they exist.
    std::span<ItemAttempts> part(std::string_view group, std::size_t first, std::size_t count) {
        const auto at = items_.find(group);
        if (at == items_.end() || first >= at->second.size()) {
            return {};
        }
        return std::span(at->second)
            .subspan(first, std::clamp<std::size_t>(count, 1, at->second.size() - first));
    }

private:
    state::Range<ItemRecord> records_of(const state::VersionOfJob& version) const {
        return state::item_records(snapshot_.tables(), job_.namespace_, job_.id, version);
    }

    void add_reused(std::string_view group, const model::RunStep* step) {
        std::map<state::VersionOfJob, std::map<std::uint32_t, const model::ReusedItem*>>
            by_earlier_index;
        for (const model::ReusedItem& reused :
             state::reused_items(snapshot_.tables(), job_, group, step)) {
            for (ItemAttempts& item : part(group, reused.index, reused.further + 1)) {
                item.is_reused = true;
            }
            by_earlier_index[{reused.job_create_index, reused.job_version}]
                            [reused.earlier_index + reused.further] = &reused;
        }
        const std::span<ItemAttempts> items = part(group, 0, SIZE_MAX);
        for (const auto& [version, ranges] : by_earlier_index) {
            for (const state::ItemAttempt attempt : state::item_attempts(records_of(version))) {
                const auto range = ranges.lower_bound(attempt.index);
                if (range == ranges.end() || range->second->earlier_index > attempt.index ||
                    attempt.record->outcome != ItemOutcome::Succeeded ||
                    attempt.record->group->name != group) {
                    continue;
                }
                const model::ReusedItem& reused = *range->second;
                const std::size_t index = reused.index + (attempt.index - reused.earlier_index);
                if (index < items.size() &&
                    (reused.alloc_id.is_nil() || reused.alloc_id == attempt.alloc_id())) {
                    items[index].add(attempt);
                }
            }
        }
    }

    void add_alloc(const state::AllocView& alloc) {
        const model::ItemSequence* sequence = alloc.open_sequence();
        const std::span<ItemAttempts> items = part(
            alloc.task_group(), alloc.name_index(), sequence != nullptr ? sequence->length : 1
        );
        if (items.empty() || state::was_requeued(alloc)) {
            return;
        }
        ItemAttempts* item = items.data();
        if (!alloc.client_terminal()) {
            // A cancellation is certain only once the sequence has closed.
            for (std::uint32_t i = 1; i < items.size() && sequence->is_ending; ++i) {
                if (state::is_item_cancelled(step_of(alloc.group()), alloc.name_index() + i)) {
                    items[i].live = alloc;
                }
            }
            item->live = alloc;
            ++item->count;
        } else if (item->record == nullptr || (item->record->placed < alloc.create_index() &&
                                               item->record->outcome != ItemOutcome::Succeeded)) {
            // It ended before the servers kept records, or its record has expired.
            derived_.push_back(state::record_of_attempt(alloc, WallTime{alloc.modify_time()}));
            item->add({&derived_.back(), alloc.name_index()});
        }
    }

    const state::Snapshot& snapshot_;
    const model::Job& job_;
    const model::Run* run_;
    std::map<std::string_view, std::vector<ItemAttempts>> items_;
    std::deque<ItemRecord> derived_;
};

/// Returns nullopt for an item that waits or runs.
std::optional<ItemOutcome> current_outcome(
    const state::Snapshot& snapshot,
    const ItemAttempts& item,
    std::uint32_t index,
    const model::RunStep* step,
    bool is_over
) {
    if (item.is_reused) {
        return ItemOutcome::Succeeded;
    }
    if (step != nullptr && !step->taken_from.is_nil()) {
        // The step's result was taken as a whole, with the failures that it tolerated.
        return step->failed > 0 ? ItemOutcome::Failed : ItemOutcome::Succeeded;
    }
    if (item.live) {
        return std::nullopt;
    }
    if (state::is_item_cancelled(step, index)) {
        return ItemOutcome::Cancelled;
    }
    if (step != nullptr ? model::is_over(step->state) : is_over) {
        return item.record != nullptr ? item.record->outcome : ItemOutcome::Stopped;
    }
    if (item.record == nullptr || will_run_again(snapshot, *item.record, step)) {
        return std::nullopt;
    }
    return item.record->outcome;
}

/// Adds what only the item's allocation knows.
void add_alloc_facts(const state::Snapshot& snapshot, JobItem& item) {
    const auto place = model::sequence_place(item.alloc_id);
    const auto alloc = snapshot.alloc(place ? place->alloc : item.alloc_id);
    if (!alloc) {
        return;
    }
    item.node_name = alloc->node_name();
    if (place || !model::runs_as_submitter(alloc->group())) {
        return;
    }
    item.attempts += std::max<std::int64_t>(state::count_command_starts(*alloc) - 1, 0);
    for (const auto& [name, task] : alloc->task_states()) {
        for (const model::TaskEvent& event : task.events) {
            item.signal = event.type == "Terminated" ? event.signal : item.signal;
            if (item.killed.empty()) {
                item.killed = model::killed_leftovers(event);
            }
        }
    }
}

/// Counts the attempts of the job's other runs. Only their indexes tell equal inputs apart.
void add_earlier_attempts(const state::Snapshot& snapshot, const model::Job& job, JobItems& out) {
    std::multimap<std::pair<std::string_view, std::string_view>, JobItem*> by_input;
    for (JobItem& item : out.items) {
        by_input.emplace(
            std::pair<std::string_view, std::string_view>(item.group, item.input), &item
        );
    }
    std::map<std::pair<std::string_view, std::int64_t>, JobItem*> by_index;
    for (JobItem& item : out.items) {
        by_index.emplace(
            std::pair<std::string_view, std::int64_t>(
                item.group, item.earlier_index.value_or(item.index)
            ),
            &item
        );
    }
    for (const state::ItemAttempt attempt :
         state::item_attempts(state::item_records(snapshot.tables(), job.namespace_, job.id))) {
        const model::ItemGroup& group = *attempt.record->group;
        if (group.job_create_index != job.create_index || group.job_version >= job.version) {
            continue;
        }
        const auto [first, last] = by_input.equal_range({group.name, attempt.input()});
        JobItem* item = first != last && std::next(first) == last ? first->second : nullptr;
        if (const auto same = by_index.find({group.name, attempt.index});
            same != by_index.end() && same->second->input == attempt.input()) {
            item = same->second;
        }
        if (item != nullptr && item->alloc_id != attempt.alloc_id()) {
            ++item->earlier_attempts;
        }
    }
}

/// `run` may be null.
void add_wait_reason(
    const state::Snapshot& snapshot, const model::Job& job, const model::Run* run, JobItems& out
) {
    const auto has_begun = [](const model::RunStep& step) { return !step.began.is_zero(); };
    const bool is_unstarted =
        run != nullptr && std::ranges::none_of(snapshot.run_steps(run->id), has_begun);
    if (out.waiting == 0) {
        out.reason = is_unstarted ? run->why : "";
        return;
    }
    const model::JobSummary* summary = snapshot.job_summary(job.namespace_, job.id);
    out.held = (is_unstarted && run->paused) || (summary != nullptr && summary->paused);
    out.reason = is_unstarted ? job_wait_reason(snapshot, *run, job) : "";
    out.waits_for_dependency = !out.reason.empty();
    out.reason = out.held ? "it is on hold" : out.reason;
}

}  // namespace

std::shared_ptr<const model::Job> launched_version(
    const state::Snapshot& snapshot, const std::shared_ptr<const model::Job>& job
) {
    auto version = job;
    while (version != nullptr && version->stop) {
        version = version->version == 0
                      ? nullptr
                      : snapshot.job_version(job->namespace_, job->id, version->version - 1);
    }
    return version != nullptr ? version : job;
}

JobItems job_items(
    const state::Snapshot& snapshot,
    const model::Job& job,
    bool is_over,
    ListedItems listed,
    const ItemPage& page
) {
    if (listed == ListedItems::Sample &&
        std::ranges::all_of(job.task_groups, [](const auto& group) {
            return group.count <= kUnsampledItemsMax;
        })) {
        listed = ListedItems::All;
    }
    const model::Run* run = model::is_workflow(job) ? snapshot.run_of_version(job) : nullptr;
    VersionAttempts attempts(snapshot, job, run);
    ItemList list(job.namespace_, job.id, job.version, listed, page);
    for (const model::TaskGroup& group : job.task_groups) {
        const model::RunStep* step = attempts.step_of(group);
        if (step != nullptr && step->state == model::StepState::Skipped) {
            continue;
        }
        const std::int64_t memory_mb = state::sum_of(group).memory_mb;
        const model::Inputs inputs = state::inputs_of(snapshot.tables(), job, group, step);
        const std::span<const ItemAttempts> all = attempts.part(group.name, 0, SIZE_MAX);
        for (std::uint32_t index = 0; index < all.size(); ++index) {
            const ItemAttempts& known = all[index];
            if (JobItem* item = list.add(
                    index, current_outcome(snapshot, known, index, step, is_over), known
                )) {
                item->group = group.name;
                item->input = state::input_text(inputs, index);
                item->number = model::item_number(job, index);
                item->stopping =
                    item->stopping || (known.live && state::is_item_cancelled(step, index));
                if (known.is_reused && known.record != nullptr && known.index != index) {
                    item->earlier_index = known.index;
                }
                add_alloc_facts(snapshot, *item);
                item->memory_mb = item->memory_mb > 0 ? item->memory_mb : memory_mb;
            }
        }
    }
    JobItems out = list.finish(run, is_over);
    out.number = model::submission_number(job);
    out.max_failures = model::submission_of(job).max_failures;
    if (run != nullptr && run->resumes && !out.items.empty() && listed != ListedItems::Sample &&
        !page.on_waiting) {
        add_earlier_attempts(snapshot, job, out);
    }
    add_wait_reason(snapshot, job, run, out);
    return out;
}

JobItems recorded_items(
    const state::Snapshot& snapshot,
    std::string_view ns,
    std::string_view job_id,
    const state::VersionOfJob& version,
    ListedItems listed,
    const ItemPage& page
) {
    const auto records = state::item_records(snapshot.tables(), ns, job_id, version);
    // An amendment changes the count, so the newest record knows it best.
    std::map<std::string_view, WallTime> newest;
    std::map<std::string_view, std::int64_t> without_record;
    for (const ItemRecord& record : records) {
        if (WallTime& ended = newest[record.group->name]; ended <= record.ended) {
            ended = record.ended;
            without_record[record.group->name] = record.group->count;
        }
    }
    ItemList list(ns, job_id, version.version, listed, page);
    ItemAttempts known;
    const auto add_known = [&] {
        --without_record[known.record->group->name];
        if (JobItem* item = list.add(known.index, known.record->outcome, known)) {
            item->group = known.record->group->name;
            item->input = state::ItemAttempt{known.record, known.index}.input();
        }
        known = {};
    };
    for (const state::ItemAttempt attempt : state::item_attempts(records)) {
        if (known.record != nullptr && (attempt.index != known.index ||
                                        attempt.record->group->name != known.record->group->name)) {
            add_known();
        }
        known.add(attempt);
    }
    if (known.record != nullptr) {
        add_known();
    }
    const model::Run* run = state::run_of_items(snapshot.tables(), ns, job_id, version);
    for (const auto& [group, count] : without_record) {
        const model::RunStep* step = run == nullptr ? nullptr : snapshot.run_step(run->id, group);
        list.add_unlisted(
            std::max<std::int64_t>(count, 0),
            step == nullptr ? 0 : model::count_reused_items(step->reused)
        );
    }
    return list.finish(run, true);
}

}  // namespace nl::server
