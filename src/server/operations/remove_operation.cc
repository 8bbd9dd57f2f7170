// The phases of a machine's removal. Everything that can be rejected comes first, and the node's
// record is deleted late, so that a removal which has failed or was cancelled can be repeated.
#include "server/nodes/node_evals.h"
#include "server/operations/operation_machine.h"
#include "server/volumes/volume_location.h"
#include "server/volumes/volume_users.h"
#include "state/commands/node.h"
#include "state/commands/records.h"

#include <algorithm>
#include <utility>

namespace nl::server {
namespace {

/// How long after its drain a node may take to report that its allocations have stopped.
constexpr Duration kDrainedNodeStopsWithin = minutes(5);

/// The key of a drain's metadata which records that the node was ineligible before its removal.
constexpr const char* kWasIneligibleMeta = "was_ineligible";

/// The drain makes the node ineligible, so a new leader can only read this from its record.
bool was_ineligible(const model::Node& node, WallTime removal_began) {
    const bool is_own_drain = node.last_drain && node.last_drain->updated_at >= removal_began;
    return is_own_drain ? node.last_drain->meta.contains(kWasIneligibleMeta)
                        : node.scheduling_eligibility != model::NodeEligibility::Eligible;
}

bool runs_allocations(const state::Snapshot& snapshot, const Uuid& node) {
    for (const state::AllocView alloc : snapshot.allocs_of_node(node)) {
        if (!alloc.client_terminal()) {
            return true;
        }
    }
    return false;
}

}  // namespace

const model::HostVolume* OperationMachine::volume_on_removed_node() const {
    for (const model::HostVolume& volume : snapshot_->host_volumes()) {
        if (!op_.force && volume.node_id == op_.node_id) {
            return &volume;
        }
    }
    return nullptr;
}

OperationStep OperationMachine::start_removal() {
    return enter(op_.server_id.empty() ? Phase::Revoking : Phase::RemovingVote);
}

OperationStep OperationMachine::evacuate() {
    namespace status = model::operation_status;
    if (is_stopping()) {
        return finish(op_.error.empty() ? status::kCancelled : status::kFailed);
    }
    const model::Node* node = node_with_id(*snapshot_, op_.node_id);
    if (!op_.drain || node == nullptr) {
        return start_removal();
    }
    if (const model::HostVolume* first = volume_on_removed_node()) {
        if (op_.target_id.empty()) {
            return give_up(
                fmt::format("the volume \"{}\" was created on the node meanwhile", first->name)
            );
        }
        // The groups move one after the other, so that each is stopped only for its own data.
        for (const auto* row : volumes_moving_together(*snapshot_, *first, op_.target_id)) {
            std::erase_if(op_.volumes, [&](const model::OperationVolume& volume) {
                return volume.original.id == row->id;
            });
            op_.volumes.push_back({.original = *row, .status = std::string(status::kRunning)});
        }
        return enter(Phase::Starting);
    }
    state::commands::NodeDrain command{.node_id = node->id, .meta = {{"message", "node remove"}}};
    if (was_ineligible(*node, WallTime{op_.create_time})) {
        command.meta[kWasIneligibleMeta] = "true";
    }
    command.strategy.ensure().deadline = op_.drain_deadline;
    command.event = model::NodeEvent{
        .message = "Node drain strategy set", .subsystem = "Drain", .timestamp = wall_
    };
    if (auto step = once("drain", propose(command))) {
        return *step;
    }
    note(fmt::format("Draining node \"{}\"", op_.machine_name));
    return enter(Phase::Draining);
}

OperationStep OperationMachine::await_drain() {
    namespace status = model::operation_status;
    const model::Node* node = node_with_id(*snapshot_, op_.node_id);
    if (node == nullptr) {
        return enter(Phase::Evacuating);
    }
    if (is_stopping()) {
        model::Node after = *node;
        after.drain_strategy.reset();
        const bool is_eligible = !was_ineligible(*node, WallTime{op_.create_time});
        if (is_eligible) {
            after.scheduling_eligibility = model::NodeEligibility::Eligible;
        }
        state::commands::NodeDrain command{.node_id = node->id, .mark_eligible = is_eligible};
        command.evals = node_evaluations(*snapshot_, after, "node-update", wall_, rng_);
        if (auto step = once("undrain", propose(command))) {
            return *step;
        }
        return finish(op_.error.empty() ? status::kCancelled : status::kFailed);
    }
    if (node->drain_strategy) {
        return wait_for("the node's drain to end", op_.drain_deadline + kDrainedNodeStopsWithin);
    }
    if (!node->last_drain || node->last_drain->status == "canceled") {
        op_.error = "the drain was canceled";
        return finish(status::kFailed);
    }
    if (node->status == model::NodeStatus::Ready && runs_allocations(*snapshot_, node->id) &&
        wall_ < node->last_drain->updated_at + kDrainedNodeStopsWithin) {
        return wait_for("the node's tasks to end", kDrainedNodeStopsWithin);
    }
    return volume_on_removed_node() != nullptr ? enter(Phase::Evacuating) : start_removal();
}

OperationStep OperationMachine::remove_vote() {
    namespace status = model::operation_status;
    if (!op_.error.empty() || (op_.cancel_requested && !results_.contains("release"))) {
        return finish(op_.error.empty() ? status::kCancelled : status::kFailed);
    }
    if (auto step = once("release", step::ReleaseServer{op_.server_id})) {
        return *step;
    }
    // A running server would rejoin at once unless it is barred first.
    if (auto step = once("revoke", step::Revoke{op_.server_id})) {
        return *step;
    }
    if (auto step = once("vote", step::RemoveVote{op_.server_id})) {
        return *step;
    }
    note("Removed its vote; servers left: " + results_.at("vote"));
    if (results_.at("vote") == "2") {
        note("Two servers cannot tolerate a failure: add a third.", true);
    }
    return enter(Phase::RotatingCa);
}

OperationStep OperationMachine::rotate_ca() {
    if (auto step = once("rotate", step::RotateCa{})) {
        return *step;
    }
    state::commands::AclTokenDelete command{op_.token_accessors};
    std::erase_if(command.names, [&](const std::string& accessor) {
        return snapshot_->acl_token(accessor) == nullptr;
    });
    if (!command.names.empty()) {
        return propose(command);
    }
    op_.rotation_started = true;
    note("Started a CA rotation, because every server has the CA's key");
    if (op_.token_accessors.empty()) {
        note(
            "Its administrator token was not deleted, because it may be in use elsewhere. Find it "
            "with `acl token list` (a first server of an earlier release has the bootstrap token), "
            "and run `acl token "
            "delete`.",
            true
        );
    } else {
        note("Deleted its administrator token");
    }
    return enter(Phase::Revoking);
}

OperationStep OperationMachine::revoke_node() {
    if (auto step =
            op_.node_id.empty() ? std::nullopt : once("revoke", step::Revoke{op_.node_id})) {
        return *step;
    }
    if (const model::Node* node = node_with_id(*snapshot_, op_.node_id)) {
        model::Node after = *node;
        after.status = model::NodeStatus::Down;
        return propose(state::commands::NodeDeregister{
            .nodes = {node->id},
            .evals = node_evaluations(*snapshot_, after, "node-update", wall_, rng_)
        });
    }
    note(fmt::format(
        "Removed \"{}\", which cannot rejoin. To erase it, run `nomad-lite uninstall -purge "
        "-force` on it.",
        op_.machine_name
    ));
    // A removal that was stored below feature level 10 restores the volumes only now.
    const bool has_restores =
        !op_.drain && first_volume(model::operation_status::kPending) != nullptr;
    return has_restores ? restore_next_volume() : finish(model::operation_status::kComplete);
}

}  // namespace nl::server
