// Reading a job's allocations out of a snapshot, as the reconciler sees them.

#include "base/check.h"
#include "model/job/change_modes.h"
#include "model/runs/steps.h"
#include "model/runs/submitted.h"
#include "model/stored_phrases.h"
#include "sched/place/placer.h"
#include "sched/reconcile/availability.h"
#include "sched/reconcile/group_capacity.h"
#include "sched/reconcile/item_reruns.h"
#include "state/queries/attempts.h"
#include "state/queries/instances.h"
#include "state/queries/items.h"
#include "state/queries/job_allocs.h"
#include "state/queries/replacements.h"

#include <algorithm>
#include <map>
#include <utility>

namespace nl::sched {
namespace {

WallTime unknown_since(const state::AllocDetails& details) {
    WallTime since;
    for (const auto& s : details.alloc_states) {
        if (s.value == model::to_string(model::AllocClientStatus::Unknown)) {
            since = s.time;
        }
    }
    return since;
}

NodeCondition condition(const model::Node* node) {
    if (node == nullptr) {
        return NodeCondition::Down;
    }
    switch (node->status) {
        case model::NodeStatus::Down:
            return NodeCondition::Down;
        case model::NodeStatus::Disconnected:
            return NodeCondition::Disconnected;
        case model::NodeStatus::Initializing:
        case model::NodeStatus::Ready:
            return node->drain_strategy ? NodeCondition::Draining : NodeCondition::Ready;
    }
    NL_UNREACHABLE();
}

/// A service's allocation that came beside a deployment, as after a drain, or that was started
/// again since its deployment looked, and that nobody has found healthy yet.
bool is_unproven(const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime now) {
    if (alloc.job().type != "service" ||
        alloc.client_status() != model::AllocClientStatus::Running) {
        return false;
    }
    const bool is_judged = alloc.healthy().has_value() || !alloc.deployment_id().is_nil();
    return (!is_judged || std::ranges::any_of(alloc.group().tasks, model::uses_rollout_mode)) &&
           !is_available_alloc(snapshot, alloc, alloc.group(), now);
}

/// Returns true for a member whose timeout fails its gang: a leader, or any if there is none.
bool decides_gang(const state::AllocView& alloc) {
    const auto leads = [](const model::TaskGroup& group) {
        return std::ranges::any_of(group.tasks, &model::Task::leader);
    };
    return alloc.job().gang &&
           (leads(alloc.group()) || std::ranges::none_of(alloc.job().task_groups, leads));
}

void fill(
    ExistingAlloc& a, const state::Snapshot& snapshot, const state::AllocView& view, WallTime now
) {
    const state::AllocDetails& details = view.details();
    a.id = view.id();
    a.node_id = view.node_id();
    a.group = view.task_group();
    a.name_index = view.name_index();
    a.desired = view.desired_status();
    a.client = view.client_status();
    a.job = &view.job();
    a.deployment_id = view.deployment_id();
    a.create_index = view.create_index();
    a.healthy = view.healthy();
    a.away = details.rollout &&
             (model::is_tried(*details.rollout) || model::has_failed(*details.rollout));
    a.recovered = details.rollout && details.rollout->healthy.value_or(false) &&
                  !details.rollout->taken.is_zero() && !model::has_turn(*details.rollout);
    a.unproven = is_unproven(snapshot, view, now);
    a.updated_in_place = view.create_index() < a.job->job_modify_index;
    a.canary = view.canary();
    a.has_done_its_work = state::has_done_its_work(view);
    a.next_allocation = details.next_allocation;
    a.followup_eval_id = details.followup_eval_id;
    const model::DesiredTransition& wish = details.desired_transition;
    const state::MoveRequest move = state::move_request(snapshot, view);
    a.migrate = wish.migrate.value_or(false) && move.kind != state::MoveKind::Cancelled;
    a.stops_at_once = move.kind == state::MoveKind::Immediate;
    a.move_owner = move.owner;
    a.reschedule = wish.force_reschedule.value_or(false);
    // As in Nomad, a timeout is final, unless an operator retries it.
    const bool is_retried = a.reschedule && !a.migrate;
    if (state::is_complete_by_timeout(view) && (is_retried || decides_gang(view))) {
        a.client = model::AllocClientStatus::Failed;
        a.has_done_its_work = false;
    }
    // A deployment's wish is about what becomes of it when it fails: only `alloc stop`, which
    // says of `migrate` that it is not meant, wants to be rid of one that runs.
    a.may_reschedule =
        wish.reschedule.value_or(false) && (view.client_terminal() || a.stops_at_once);
    a.no_replacement = wish.migrate_disable_placement.value_or(false) ||
                       (a.migrate && a.reschedule && state::runs_at_most_once(view));
    // Nothing relies on a canary, so it is replaced at once.
    if (details.replacement && details.replacement->pending && !a.canary &&
        (a.migrate || !details.replacement->successor.is_nil())) {
        a.awaits_successor = true;
        a.successor = details.replacement->successor;
    }
    a.is_requeued = view.server_terminal() && view.desired_description() == model::kItemRequeued;
    a.has_open_sequence = view.open_sequence() != nullptr;
    a.keeps_index = state::keeps_high_index(snapshot, view);
    if (!a.followup_eval_id.is_nil()) {
        const model::Evaluation* next = snapshot.eval(a.followup_eval_id);
        a.followup_over = next == nullptr || model::is_terminal(next->status);
        a.followup_at = next == nullptr ? WallTime{} : next->wait_until;
    }
    a.tracker = details.reschedule_tracker.get();
    a.unknown_since = unknown_since(details);
    a.reconnected = !a.unknown_since.is_zero();
    a.score = static_cast<double>(view.row().score);
    const model::Node* node = snapshot.node(view.node_id());
    a.node = condition(node);
    a.is_node_purged = node == nullptr;
    a.node_since.unix_ns = node == nullptr ? 0 : node->status_updated_at * 1'000'000'000;
    a.ended_at = WallTime{view.modify_time()};
    a.started_at = WallTime{view.create_time()};
    if (a.client == model::AllocClientStatus::Failed) {
        WallTime last;
        for (const auto& [name, task] : view.task_states()) {
            last = std::max(last, task.finished_at);
            a.is_cut_off |= std::ranges::any_of(task.events, [](const model::TaskEvent& event) {
                return !model::killed_leftovers(event).empty();
            });
        }
        a.ended_at = last.is_zero() ? a.ended_at : last;
    }
}

}  // namespace

bool item_runs_again(const state::Snapshot& snapshot, const state::AllocView& attempt) {
    ExistingAlloc facts;
    // The time matters only for allocations that still run.
    fill(facts, snapshot, attempt, WallTime{});
    return item_runs_again(facts, attempt.group());
}

std::vector<ExistingAlloc> existing_allocs(
    const state::Snapshot& snapshot, std::string_view ns, std::string_view job_id, WallTime now
) {
    return existing_allocs(snapshot, now, [&](const state::AllocVisitor& add) {
        state::visit_allocs_of_job(snapshot, ns, job_id, add);
    });
}

std::vector<ExistingAlloc> existing_allocs(
    const state::Snapshot& snapshot,
    WallTime now,
    const std::function<void(const state::AllocVisitor&)>& select
) {
    std::vector<ExistingAlloc> out;
    bool some_came_back = false;
    std::map<std::pair<std::string_view, model::ReplacementOwner>, std::optional<std::int64_t>>
        rooms;
    select([&](const state::AllocView& view) {
        ExistingAlloc& alloc = out.emplace_back();
        fill(alloc, snapshot, view, now);
        if (alloc.migrate && is_planned_disruption(snapshot, view, now)) {
            auto& room = rooms[{alloc.group, alloc.move_owner}];
            room = room ? room : room_to_stop(snapshot, view, now);
            alloc.room_to_stop = room;
        }
        some_came_back |= out.back().reconnected;
    });
    if (some_came_back) {
        // Who has run longest may have to be known of each.
        for (ExistingAlloc& a : out) {
            if (const auto view = snapshot.alloc(a.id); view && !view->client_terminal()) {
                for (const auto& [name, task] : view->task_states()) {
                    a.started_at = std::max(a.started_at, task.started_at);
                }
            }
        }
    }
    return out;
}

}  // namespace nl::sched
