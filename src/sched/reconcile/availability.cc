#include "sched/reconcile/availability.h"

#include "model/job/change_modes.h"
#include "model/runs/steps.h"
#include "state/queries/rebalancing.h"
#include "state/queries/replacements.h"

#include <algorithm>

namespace nl::sched {
namespace {

/// Extra time to wait for an allocation whose services are not registered. The wait is bounded
/// because some never register, for example with an undefined port.
constexpr Duration kFoundWithin = seconds(10);
/// A service without a health report counts as available after this time, because an allocation
/// from below feature level 5 has none.
constexpr Duration kHealthReportTimeout = hours(1);

bool offers_services(const model::TaskGroup& group) {
    return !group.services.empty() || std::ranges::any_of(group.tasks, [](const auto& task) {
        return !task.services.empty();
    });
}

/// Returns true if an active deployment has yet to determine the allocation's health.
bool awaits_deployment_health(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    const model::Deployment* d = snapshot.deployment(alloc.deployment_id());
    return d != nullptr && model::is_active(d->status) && alloc.group().update &&
           alloc.group().update->health_check != "manual";
}

}  // namespace

bool is_available_alloc(
    const state::Snapshot& snapshot,
    const state::AllocView& alloc,
    const model::TaskGroup& group,
    WallTime wall
) {
    // An allocation is marked as lost only some time after its node is.
    const model::Node* node = snapshot.node(alloc.node_id());
    if (alloc.client_status() != model::AllocClientStatus::Running || node == nullptr ||
        node->status == model::NodeStatus::Down ||
        node->status == model::NodeStatus::Disconnected) {
        return false;
    }
    const auto& rollout = alloc.details().rollout;
    if (rollout) {
        // A check that was changed in place is newer than the rollout's result.
        const bool is_judged_again = !alloc.healthy().has_value() &&
                                     alloc.create_index() < alloc.job().job_modify_index &&
                                     awaits_deployment_health(snapshot, alloc);
        const bool fails_changed_check =
            !alloc.healthy().value_or(!awaits_deployment_health(snapshot, alloc)) &&
            std::ranges::any_of(snapshot.services_of_alloc(alloc.id()), [](const auto& service) {
                return service.unhealthy;
            });
        // There is no time-based fallback, because reports may be late and clocks may jump.
        return rollout->healthy.value_or(false) && !model::has_turn(*rollout) && !is_judged_again &&
               !fails_changed_check;
    }
    const bool takes_turns = std::ranges::any_of(group.tasks, model::uses_rollout_mode);
    // With rollouts, the deployment's health result may predate the running tasks.
    if (alloc.healthy().has_value() && !takes_turns) {
        return *alloc.healthy();
    }
    if (awaits_deployment_health(snapshot, alloc)) {
        return false;
    }
    // A restart judges its successor by the update block, which may take less time than the node.
    const auto previous = snapshot.alloc(alloc.details().previous_allocation);
    const auto* replaced = previous ? previous->details().replacement.get() : nullptr;
    if (replaced != nullptr && replaced->owner == model::ReplacementOwner::Restart &&
        replaced->result == model::ReplacementResult::Succeeded && !takes_turns) {
        return true;
    }
    Duration ripe = group.migrate ? group.migrate->min_healthy_time : Duration{};
    if (takes_turns || (group.migrate && model::type_of(alloc.job(), group) == "service")) {
        ripe = kHealthReportTimeout;
    } else if (offers_services(group) && snapshot.services_of_alloc(alloc.id()).empty()) {
        ripe = ripe + kFoundWithin;
    }
    if (ripe.ns <= 0) {
        return true;
    }
    WallTime since;
    for (const auto& [name, task] : alloc.task_states()) {
        if (task.state == "running") {
            since = std::max(since, task.started_at);
        }
    }
    return since + ripe <= wall;
}

bool awaits_new_health_report(const state::AllocView& alloc) {
    const auto& rollout = alloc.details().rollout;
    return alloc.client_status() == model::AllocClientStatus::Running &&
           alloc.healthy().value_or(false) && rollout && !rollout->healthy.has_value();
}

bool is_leaving(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    const state::MoveKind move = state::move_request(snapshot, alloc).kind;
    return move == state::MoveKind::Planned || move == state::MoveKind::Immediate ||
           std::ranges::any_of(
               state::rebalancing(snapshot).progress.moves,
               [&](const model::RebalanceStep& step) {
                   // If the new allocation starts first, the old one stops only once the new one is
                   // healthy.
                   return step.move.alloc_id == alloc.id() &&
                          (!step.move.start_first || step.is_ending);
               }
           );
}

}  // namespace nl::sched
