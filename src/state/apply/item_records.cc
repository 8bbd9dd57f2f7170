#include "state/apply/item_records.h"

#include "base/check.h"
#include "model/runs/steps.h"
#include "model/runs/submitted.h"
#include "model/runs/submitter.h"
#include "state/apply/applied_level.h"
#include "state/queries/items.h"
#include "state/queries/quotas.h"

#include <memory>
#include <utility>

namespace nl::state {
namespace {

/// Bounds the work that expiry adds to one command, beyond what the limit on the count requires.
constexpr int kExpiredPerCommand = 256;
constexpr std::size_t kRecordsPerStoredInput = 2;

/// Returns the shared part of the allocation's record. Hashing a group's work is slow, so it is
/// taken from an earlier record if possible.
std::shared_ptr<const model::ItemGroup> shared_item_group(
    const Tables& tables, const AllocView& alloc, const model::RunStep* step
) {
    const model::Job& job = alloc.job();
    const std::int64_t count =
        (step != nullptr ? step->count : alloc.group().count) -
        model::count_reused_items(reused_items(tables, job, alloc.task_group(), step));
    ItemByJob::Key first{
        pair_hash(job.namespace_, job.id),
        job.namespace_,
        job.id,
        job.create_index,
        job.version,
        alloc.task_group()
    };
    ItemByJob::Key last = first;
    last.index = UINT32_MAX;
    const HeldResources held = held_by(alloc);
    const auto has_same_resources = [&](const model::ItemGroup& other) {
        return feature_level(tables) < kArrayRepairsLevel ||
               (other.cpu == held.sum.cpu && other.memory_mb == held.sum.memory_mb &&
                other.millicores == held.all_millicores() &&
                other.gpus == held_devices(held, "gpu"));
    };
    // After an amendment, the first items have another count or other limits than the next ones.
    for (const std::uint32_t from : {alloc.name_index() - std::min(alloc.name_index(), 1U), 0U}) {
        first.index = from;
        const auto earlier = tables.items.range<ItemByJob>(first, last);
        if (!earlier.empty() && (*earlier.begin()).group->count == count &&
            has_same_resources(*(*earlier.begin()).group)) {
            return (*earlier.begin()).group;
        }
    }
    const auto* token = tables.acl_tokens.find<TokenByAccessor>({job.nomad_token_id, {}, {}});
    model::ItemGroup group{
        .namespace_ = job.namespace_,
        .job_id = job.id,
        .parent_id = job.parent_id,
        .job_create_index = job.create_index,
        .job_version = job.version,
        .name = alloc.task_group(),
        .submitter = job.nomad_token_id,
        .submitter_name = token != nullptr ? token->name : model::namespace_owner(job.namespace_),
        .submitted = WallTime{job.submit_time},
        .count = count,
        .work = work_hash(job, alloc.group()),
        .cpu = held.sum.cpu,
        .memory_mb = held.sum.memory_mb
    };
    for (const auto& [name, percent] : held.devices) {
        group.devices += percent;
    }
    if (feature_level(tables) >= kHeldCoresLevel) {
        group.millicores = held.all_millicores();
        group.gpus = held_devices(held, "gpu");
    }
    return std::make_shared<const model::ItemGroup>(std::move(group));
}

bool has_new_result(const AllocRow* old, const AllocView& alloc) {
    return old == nullptr || old->client != alloc.client_status() ||
           old->task_states.bytes() != alloc.row().task_states.bytes();
}

/// A large array must keep its records as long as it can be resumed.
bool has_too_many_records(const Tables& tables) {
    std::size_t limit = kItemRecordsMax;
    for (const InputsRow& row : tables.inputs.ordered()) {
        limit += kRecordsPerStoredInput * static_cast<std::size_t>(row.inputs.count);
    }
    return tables.items.size() + tables.passed_items > limit;
}

void erase_record(Applying& a, Slot slot) {
    Tables& tables = a.tables();
    tables.passed_items -= tables.items.at(slot)->passed.size();
    tables.items.erase(a.heap(), slot);
}

}  // namespace

void record_item(Applying& a, const AllocRow* old, const AllocView& alloc) {
    const model::Job& job = alloc.job();
    Tables& tables = a.tables();
    if (!alloc.client_terminal() || !model::runs_to_completion(job, alloc.group()) ||
        was_requeued(alloc) || !has_new_result(old, alloc) ||
        feature_level(tables) < kItemRecordsLevel) {
        return;
    }
    const model::RunStep* step = step_of_item(tables, alloc);
    model::ItemRecord record = record_of_attempt(alloc, a.time());
    // Once a user has interrupted an item, it does not matter how it exits.
    if (alloc.desired_description() == model::kItemCancelled) {
        record.outcome = model::ItemOutcome::Cancelled;
    } else if (alloc.desired_description() == model::kItemRequeued) {
        record.outcome = model::ItemOutcome::Stopped;
    }
    // An entry from below that level must be applied as it was then, which dropped it.
    if (feature_level(tables) < kStdoutBytesLevel) {
        record.stdout_bytes.reset();
    }
    record.input = input_text(inputs_of(tables, job, alloc.group(), step), alloc.name_index());
    record.group = shared_item_group(tables, alloc, step);
    const Slot known = tables.items.slot_of_row(record);
    tables.items.put(a.heap(), known, std::move(record));
}

void record_passed_items(Applying& a, const AllocView& alloc, model::SequenceReport report) {
    if (report.passed.empty()) {
        return;
    }
    Tables& tables = a.tables();
    const model::RunStep* step = step_of_item(tables, alloc);
    const model::Inputs inputs = inputs_of(tables, alloc.job(), alloc.group(), step);
    const Duration took =
        microseconds(std::int64_t{report.passed.back().start} + report.passed.back().took);
    // The node's clock must not decide when the record expires.
    const bool is_plausible =
        report.began.unix_ns >= alloc.create_time() && report.began <= a.time() - took;
    model::ItemRecord record{
        .group = shared_item_group(tables, alloc, step),
        .index = alloc.name_index(),
        .outcome = model::ItemOutcome::Succeeded,
        .alloc_id = model::item_id({alloc.id(), 0}),
        .placed = alloc.create_index(),
        .started = is_plausible ? report.began : a.time() - took,
        .exit_code = 0,
        .passed = std::move(report.passed)
    };
    record.ended = record.started + took;
    for (std::uint32_t index = record.index; model::PassedItem & item : record.passed) {
        record.input += input_text(inputs, index++);
        item.input_end = static_cast<std::uint32_t>(record.input.size());
        record.cpu_time = record.cpu_time + microseconds(item.cpu_time);
        record.peak_memory_bytes =
            std::max(record.peak_memory_bytes, std::int64_t{item.peak_memory_kb} << 10);
    }
    record.input.shrink_to_fit();
    tables.passed_items += record.passed.size();
    tables.items.put(a.heap(), kNoSlot, std::move(record));
}

void expire_item_records(Applying& a) {
    const Tables& tables = a.tables();
    for (int expired = 0; tables.items.size() > 0; ++expired) {
        const auto by_end = tables.items.all<ItemByEnd>();
        const auto oldest = by_end.begin();
        const bool is_old = (*oldest).ended + kItemRecordAge <= a.time();
        if ((!is_old || expired >= kExpiredPerCommand) && !has_too_many_records(tables)) {
            break;
        }
        erase_record(a, oldest.slot());
    }
}

void drop_excess_records(Applying& a, std::string_view ns, std::string_view job_id) {
    if (has_too_many_records(a.tables())) {
        for (const Slot slot : item_records(a.tables(), ns, job_id).slots()) {
            erase_record(a, slot);
        }
    }
}

void resume_items(Applying& a, const model::Job& job) {
    Tables& tables = a.tables();
    if (job.stop || model::is_workflow(job) || feature_level(tables) < kItemRecordsLevel) {
        return;
    }
    const Slot slot =
        tables.job_versions.slot_of<VersionById>({job.namespace_, job.id, job.version});
    NL_ASSERT(slot != kNoSlot);
    JobVersionRow row = *tables.job_versions.at(slot);
    for (const model::TaskGroup& group : job.task_groups) {
        if (auto reused = reusable_items(tables, job, group, nullptr); !reused.empty()) {
            row.reused.emplace(group.name, std::move(reused));
        }
    }
    tables.job_versions.put(a.heap(), slot, std::move(row));
}

void copy_reused_values(Applying& a, const model::Run& run, const model::RunStep& step) {
    const Tables& tables = a.tables();
    for (const model::ReusedItem& item : step.reused) {
        const model::Run* earlier = run_of_items(
            tables, run.namespace_, run.job_id, {item.job_create_index, item.job_version}
        );
        const model::StepValues* values =
            earlier == nullptr
                ? nullptr
                : tables.step_values.find<ValuesByCopy>({earlier->id, step.name, item.earlier_index}
                  );
        if (values != nullptr) {
            a.put_step_values(
                {.run_id = run.id, .step = step.name, .copy = item.index, .values = values->values}
            );
        }
    }
}

}  // namespace nl::state
