#include "state/apply/item_sequences.h"

#include "model/runs/submission.h"
#include "model/runs/submitted.h"
#include "state/apply/item_controls.h"
#include "state/apply/item_records.h"
#include "state/queries/item_controls.h"
#include "state/queries/items.h"

#include <algorithm>
#include <vector>

namespace nl::state {
namespace {

/// A cancellation that came too late must not hide that an item has run.
void forget_cancellations(Applying& a, const AllocView& alloc, std::uint32_t end) {
    const model::RunStep* known = step_of_item(a.tables(), alloc);
    const auto has_run = [&](std::uint32_t index) {
        return index >= alloc.name_index() && index < end;
    };
    if (known != nullptr && std::ranges::any_of(known->cancelled, has_run)) {
        model::RunStep step = *known;
        std::erase_if(step.cancelled, has_run);
        a.put_run_step(std::move(step));
    }
}

}  // namespace

Box<model::ItemSequence> new_sequence(
    const Tables& tables, const AllocView& alloc, std::uint32_t planned_length
) {
    if (planned_length == 0) {
        return {};
    }
    const model::Node* node = tables.nodes.find<NodeById>({alloc.node_id()});
    if (node == nullptr || !node->attributes.contains(model::kSequencesAttribute)) {
        return {};
    }
    const model::RunStep* step = step_of_item(tables, alloc);
    model::ItemSequence out{.first = alloc.name_index(), .length = 1};
    while (out.length < planned_length && !is_item_cancelled(step, out.first + out.length)) {
        ++out.length;
    }
    return out;
}

void end_sequences(Applying& a, std::string_view ns, std::string_view job_id) {
    const std::uint32_t hash = pair_hash(ns, job_id);
    const ArrayItemByName::Key unsettled{hash, ArrayItemByName::kUnsettled};
    std::vector<AllocRow> open;
    for (const AllocView alloc : a.tables().allocs.range<ArrayItemByName>(unsettled, unsettled)) {
        const model::ItemSequence* sequence = alloc.open_sequence();
        if (sequence != nullptr && !sequence->is_ending && !alloc.terminal() &&
            alloc.job_id() == job_id && alloc.namespace_() == ns) {
            open.push_back(alloc.row());
        }
    }
    for (AllocRow& row : open) {
        AllocDetails details = all_details(row);
        details.sequence->is_ending = true;
        set_details(row, std::move(details));
        a.put_alloc(std::move(row), true);
    }
}

void end_sequences_after_failure(Applying& a, const model::AllocStatus& report) {
    if (report.client_status != model::AllocClientStatus::Failed) {
        return;
    }
    const std::shared_ptr<const model::Job> job = AllocView(*a.alloc(report.alloc_id)).job_ptr();
    if (job->meta.contains(model::kMaxFailuresMeta)) {
        end_sequences(a, job->namespace_, job->id);
    }
}

void close_sequence(Applying& a, const model::AllocStatus& report) {
    const AllocRow* old =
        model::is_sequence_alloc(report.alloc_id) ? a.alloc(report.alloc_id) : nullptr;
    const bool has_ended = model::is_terminal(report.client_status);
    if (old == nullptr || AllocView(*old).open_sequence() == nullptr ||
        (!report.sequence && !has_ended)) {
        return;
    }
    AllocRow row = *old;
    const AllocView alloc(row);
    AllocDetails details = all_details(row);
    model::SequenceReport result = report.sequence ? *report.sequence : model::SequenceReport{};
    result.passed.resize(std::min<std::size_t>(result.passed.size(), details.sequence->length - 1));
    const auto passed = static_cast<std::uint32_t>(result.passed.size());
    details.sequence->is_closed = true;
    details.sequence->last = result.last;
    const bool has_succeeded =
        report.client_status == model::AllocClientStatus::Complete && !alloc.server_terminal();
    forget_cancellations(a, alloc, row.name_index + passed + (has_succeeded ? 1 : 0));
    record_passed_items(a, alloc, std::move(result));
    model::JobSummary* summary = a.summary(alloc.namespace_(), alloc.job_id());
    if (summary != nullptr && summary->create_index == alloc.job().create_index) {
        summary->summary[alloc.task_group()].complete += passed;
    }
    row.name_index += passed;
    set_details(row, std::move(details));
    if (!has_ended && is_item_cancelled(step_of_item(a.tables(), alloc), row.name_index)) {
        stop_item(a, std::move(row), model::kItemCancelled);
    } else {
        // A node needs the new name and input only to start the item again.
        a.put_alloc(std::move(row), !has_ended);
    }
}

}  // namespace nl::state
