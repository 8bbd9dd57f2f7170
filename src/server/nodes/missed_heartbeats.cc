#include "server/nodes/missed_heartbeats.h"

#include "server/nodes/node_evals.h"
#include "state/queries/instances.h"

#include <iterator>
#include <utility>

namespace nl::server {
namespace {

/// Returns true if an allocation on the node may still reconnect before it is considered lost.
bool waits_for_reconnect(const state::Snapshot& snapshot, const Uuid& node) {
    for (const state::AllocView alloc : snapshot.allocs_of_node(node)) {
        if (state::needs_confirmed_stop(alloc)) {
            return true;
        }
        if (alloc.terminal()) {
            continue;
        }
        const model::TaskGroup& group = alloc.group();
        if ((group.disconnect &&
             (group.disconnect->lost_after.ns > 0 || !group.disconnect->replace.value_or(true))) ||
            group.prevent_reschedule_on_lost ||
            group.max_client_disconnect.value_or(Duration{}).ns > 0) {
            return true;
        }
    }
    return false;
}

}  // namespace

state::commands::NodeStatusUpdate missed_heartbeats(
    const std::vector<Uuid>& missed,
    const state::Snapshot& snapshot,
    Heartbeats& heartbeats,
    Instant now,
    WallTime wall,
    Rng& rng
) {
    state::commands::NodeStatusUpdate command;
    for (const Uuid& id : missed) {
        const model::Node* node = snapshot.node(id);
        if (node == nullptr || node->status == model::NodeStatus::Down) {
            continue;
        }
        model::Node after = *node;
        after.status = waits_for_reconnect(snapshot, id) ? model::NodeStatus::Disconnected
                                                         : model::NodeStatus::Down;
        if (after.status == node->status) {
            heartbeats.expect(id, now);
            continue;
        }
        command.nodes.push_back(
            {.node_id = id,
             .status = after.status,
             .description = "heartbeat missed",
             .event =
                 model::NodeEvent{
                     .message = "Node heartbeat missed", .subsystem = "Cluster", .timestamp = wall
                 }}
        );
        auto evals = node_evaluations(snapshot, after, "node-update", wall, rng);
        command.evals.insert(
            command.evals.end(),
            std::make_move_iterator(evals.begin()),
            std::make_move_iterator(evals.end())
        );
    }
    return command;
}

}  // namespace nl::server
