#include "state/apply/stop_proofs.h"

#include "model/allocation/instance_data.h"
#include "model/runs/node_faults.h"
#include "state/apply/applied_level.h"
#include "state/apply/applying.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace nl::state {
namespace {

bool can_confirm_stops(const Tables& tables, const Uuid& id) {
    const model::Node* node = tables.nodes.find<NodeById>({id});
    return node != nullptr && node->status != model::NodeStatus::Down &&
           node->status != model::NodeStatus::Disconnected;
}

/// An allocation is reported as failed with its first failed task, while the others may still
/// write. That includes a poststop task that has yet to start.
bool have_all_exited(const Map<model::TaskState>& tasks) {
    return std::ranges::all_of(tasks, [](const auto& task) { return task.second.state == "dead"; });
}

StopProof adopted_proof(const Tables& tables, const AllocView& alloc) {
    using enum model::AllocClientStatus;
    const model::AllocClientStatus status = alloc.client_status();
    if (status == Complete || (status == Failed && have_all_exited(alloc.task_states()))) {
        return StopProof::Driver;
    }
    if (status == Lost || (status == Failed && !can_confirm_stops(tables, alloc.node_id()))) {
        return StopProof::Lease;
    }
    // Only `alloc stop` sets both. Drains and deployments each set one.
    const model::DesiredTransition& requested = alloc.details().desired_transition;
    const bool is_given_up = requested.migrate.has_value() && requested.reschedule.has_value() &&
                             !can_confirm_stops(tables, alloc.node_id());
    return is_given_up ? StopProof::Operator : StopProof::None;
}

}  // namespace

void prove_by_report(AllocRow& row, const model::AllocStatus& report) {
    using enum model::AllocClientStatus;
    // The leader turns a failure into Lost if the item returns to the queue.
    const bool has_failed =
        report.client_status == Failed ||
        (report.client_status == Lost && report.client_description == model::kRequeuedDescription);
    const bool has_exited =
        report.client_status == Complete || (has_failed && have_all_exited(report.task_states));
    row.stop_proof = has_exited ? StopProof::Driver : StopProof::None;
}

bool is_loss_outdated(const Tables& tables, const AllocRow& row) {
    // An unknown allocation is given up at its deadline, even if its node is just reconnecting.
    return feature_level(tables) >= kLevelOfOutdatedLosses &&
           row.client != model::AllocClientStatus::Unknown &&
           can_confirm_stops(tables, AllocView(row).node_id());
}

void prove_by_loss(AllocRow& row) {
    if (row.stop_proof == StopProof::None) {
        row.stop_proof = StopProof::Lease;
    }
}

void prove_by_operator(const Tables& tables, AllocRow& row) {
    const AllocView alloc(row);
    // A lease ends the wait by itself, and safely.
    const bool has_lease = model::lease_of(alloc.group()).ns > 0 &&
                           alloc.client_status() != model::AllocClientStatus::Unknown;
    if (!alloc.has_stopped() && !has_lease && !can_confirm_stops(tables, alloc.node_id())) {
        row.stop_proof = StopProof::Operator;
    }
}

void prove_failed_allocs_of(Applying& a, const Uuid& node) {
    std::vector<AllocRow> failed;
    for (const AllocView alloc : a.tables().allocs.owned<AllocByNode>(
             OwnedKey::of(node, Uuid{}),
             OwnedKey::of(node, kLastUuid),
             [&](const AllocRow& row) { return row.node->id == node; }
         )) {
        if (alloc.client_terminal() && !alloc.has_stopped()) {
            failed.push_back(alloc.row());
        }
    }
    // The indexes stay as they are, so that old entries give the state that they gave before.
    for (AllocRow& row : failed) {
        prove_by_loss(row);
        const Slot slot = a.tables().allocs.slot_of<AllocById>({row.id});
        a.tables().allocs.put(a.heap(), slot, std::move(row));
    }
}

void adopt_stop_proofs(Heap& heap, Tables& tables) {
    for (const Slot slot : tables.allocs.all<AllocById>().slots()) {
        const AllocRow& old = *tables.allocs.at(slot);
        if (const StopProof proof = adopted_proof(tables, AllocView(old));
            proof != old.stop_proof) {
            AllocRow row = old;
            row.stop_proof = proof;
            tables.allocs.put(heap, slot, std::move(row));
        }
    }
}

}  // namespace nl::state
