#include "server/nodes/requeued_items.h"

#include "model/runs/node_faults.h"
#include "model/runs/submission.h"
#include "sched/place/submitter_items.h"
#include "state/queries/items.h"

namespace nl::server {

void requeue_after_node_fault(
    model::AllocStatus& report,
    const state::AllocView& alloc,
    const state::Snapshot& snapshot,
    WallTime now
) {
    const bool is_node_fault = report.client_status == model::AllocClientStatus::Failed &&
                               model::runs_as_submitter(alloc.group()) &&
                               !model::node_fault_of(report.task_states).empty();
    if (!is_node_fault) {
        return;
    }
    // A node repeats its reports when it reconnects, and the first decision stands.
    const bool requeues = alloc.client_terminal()
                              ? state::was_requeued(alloc)
                              : !sched::has_only_faulty_nodes(snapshot, alloc.job(), now);
    if (requeues) {
        report.client_status = model::AllocClientStatus::Lost;
        report.client_description = model::kRequeuedDescription;
    }
}

void requeue_broken_sequence(model::AllocStatus& report, const state::AllocView& alloc) {
    if (!alloc.details().sequence ||
        !(report.sequence || report.client_description == model::kRequeuedDescription)) {
        return;
    }
    const bool is_open = alloc.open_sequence() != nullptr;
    // The items of an allocation that was given up may be running elsewhere.
    const bool is_unusable =
        is_open && report.sequence && (report.sequence->is_lost || alloc.client_terminal());
    if (is_unusable) {
        report.sequence = model::SequenceReport{};
    }
    const bool asks_for_it = report.client_description == model::kRequeuedDescription;
    if (model::is_terminal(report.client_status) &&
        (is_unusable || asks_for_it || state::was_requeued(alloc))) {
        report.client_status = model::AllocClientStatus::Lost;
        report.client_description = model::kRequeuedDescription;
    }
}

}  // namespace nl::server
