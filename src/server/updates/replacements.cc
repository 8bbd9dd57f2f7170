#include "server/updates/replacements.h"

#include "base/check.h"
#include "model/allocation/end_reason.h"
#include "model/allocation/instance_data.h"
#include "sched/reconcile/availability.h"
#include "sched/reconcile/group_capacity.h"
#include "server/nodes/node_evals.h"
#include "state/commands/replacement.h"
#include "state/queries/instances.h"
#include "state/queries/replacements.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>

namespace nl::server {
namespace {

using model::ReplacementOwner;
using state::AllocView;

/// Allocation changes within this window are handled together.
constexpr Duration kReplacementsCheckedAfter = milliseconds(50);
/// How long a successor may wait for a node. A drain waits until its own deadline, and a spare
/// instance for as long as the node is silent.
constexpr Duration kSuccessorPlacedWithin = seconds(30);
/// The pause between evaluations for a replacement that nothing holds back, but that has not begun.
constexpr Duration kReplacementRetriedAfter = seconds(10);

bool is_followed(const state::Snapshot& snapshot, const AllocView& alloc) {
    if (state::is_open_replacement(alloc.details().replacement.get())) {
        return true;
    }
    const state::MoveKind kind = state::move_request(snapshot, alloc).kind;
    return !alloc.terminal() &&
           (kind == state::MoveKind::Planned || kind == state::MoveKind::Cancelled);
}

/// Returns the allocation that took the place of a stopped one. The scheduler links the two only if
/// it places the successor in the plan that stops the old allocation.
std::optional<AllocView> successor_of_stopped(
    const state::Snapshot& snapshot, const AllocView& old
) {
    const state::Instance instance = state::Instance::of(old);
    std::optional<AllocView> out;
    for (const AllocView other : snapshot.allocs_of_job(old.namespace_(), old.job_id())) {
        const bool is_in_play =
            !other.server_terminal() || other.client_status() == model::AllocClientStatus::Failed;
        if (is_in_play && other.create_index() > old.details().replacement->create_index &&
            instance.includes(other) && other.canary() == old.canary() &&
            (!out || other.create_index() < out->create_index())) {
            out = other;
        }
    }
    return out;
}

/// The next step of one replacement.
struct ReplacementStep {
    enum class Kind : std::uint8_t { Wait, Evaluate, Succeed, Fail, Cancel };
    Kind kind{Kind::Wait};
    std::string failure{};
};

/// One check of all open replacements.
class ReplacementRound {
public:
    ReplacementRound(
        const state::Snapshot& snapshot, const NodeProbes& probes, Instant now, WallTime wall
    )
        : snapshot_(snapshot), probes_(probes), now_(now), wall_(wall) {}

    ReplacementStep step_of(const AllocView& old, ReplacementTrial& trial) {
        const auto job = snapshot_.job(old.namespace_(), old.job_id());
        const bool has_ended_by_itself = old.client_terminal() && !old.server_terminal();
        if (job == nullptr || job->stop || has_ended_by_itself) {
            return {old.terminal() ? Kind::Cancel : Kind::Wait};
        }
        return old.terminal() ? step_of_stopped(old, trial) : step_of_running(old, trial);
    }

private:
    using Kind = ReplacementStep::Kind;

    ReplacementStep step_of_running(const AllocView& old, ReplacementTrial& trial) {
        const model::AllocReplacement* record = old.details().replacement.get();
        const state::MoveRequest request = state::move_request(snapshot_, old);
        const bool starts_first = record != nullptr && record->pending;
        follow(trial, starts_first ? record->successor : Uuid{});
        const auto next = snapshot_.alloc(trial.successor);
        const bool has_next =
            next && !next->server_terminal() && !sched::is_leaving(snapshot_, *next);
        // Below feature level 10 a successor cannot be withdrawn, so it may still take over.
        const bool may_cancel = !has_next || state::is_open_replacement(record);
        const bool is_spare = request.owner == ReplacementOwner::Failover;
        const bool is_needless_spare = is_spare && (has_next ? has_outlasted_fault(old, *next)
                                                             : !probes_.is_silent(old.node_id()));
        if ((request.kind == state::MoveKind::Cancelled && may_cancel) || is_needless_spare) {
            return {Kind::Cancel};
        }
        if (has_next) {
            // A spare serves as soon as it runs, so nothing is lost by waiting for a node that
            // needs some seconds to reconnect after a short fault.
            constexpr Duration kSpareTakesOverAfter = seconds(10);
            const ReplacementStep step = judge(old, *next, trial);
            const bool is_early = is_spare && now_ - trial.since < kSpareTakesOverAfter;
            return step.kind == Kind::Succeed && is_early ? ReplacementStep{} : step;
        }
        if (is_spare) {
            return {};
        }
        if (!lacks_room(snapshot_, old)) {
            trial.since = now_;
        }
        const model::Node* node = snapshot_.node(old.node_id());
        const bool may_fail = (starts_first || state::is_open_replacement(record)) &&
                              node != nullptr && !node->drain_strategy;
        if (may_fail && now_ - trial.since >= kSuccessorPlacedWithin) {
            return {Kind::Fail, "no node can run a new allocation"};
        }
        return retry(old, request.owner, trial);
    }

    /// After a reboot, the old allocation has nothing to keep, and its spare is ready sooner.
    bool has_outlasted_fault(const AllocView& old, const AllocView& spare) const {
        const auto has_restarted = [&](const auto& task) {
            return task.second.last_restart >= WallTime{spare.create_time()};
        };
        const bool serves =
            old.client_status() == model::AllocClientStatus::Running &&
            std::ranges::none_of(
                snapshot_.services_of_alloc(old.id()), &model::ServiceRegistration::unhealthy
            );
        // A node that keeps failing may soon fail for good, so its spares take over.
        return probes_.is_responsive(old.node_id()) && !probes_.is_flapping(old.node_id()) &&
               serves && std::ranges::none_of(old.task_states(), has_restarted);
    }

    ReplacementStep step_of_stopped(const AllocView& old, ReplacementTrial& trial) {
        NL_ASSERT(state::is_open_replacement(old.details().replacement.get()));
        const auto next = successor_of_stopped(snapshot_, old);
        follow(trial, next ? next->id() : Uuid{});
        if (!old.client_terminal()) {
            // The successor cannot start yet, which must not count against it.
            trial.since = now_;
        }
        if (next) {
            return judge(old, *next, trial);
        }
        if (now_ - trial.since < kSuccessorPlacedWithin) {
            return {};
        }
        return lacks_room(snapshot_, old)
                   ? ReplacementStep{Kind::Fail, "no node can run a new allocation"}
                   : ReplacementStep{Kind::Cancel};
    }

    void follow(ReplacementTrial& trial, const Uuid& successor) const {
        if (trial.successor != successor) {
            trial.successor = successor;
            trial.since = now_;
        }
    }

    ReplacementStep judge(
        const AllocView& old, const AllocView& next, const ReplacementTrial& trial
    ) const {
        const bool has_finished =
            old.terminal() && next.client_status() == model::AllocClientStatus::Complete;
        if (has_finished || sched::is_available_alloc(snapshot_, next, next.group(), wall_)) {
            return {Kind::Succeed};
        }
        const Duration stored = old.details().replacement->deadline;
        const Duration deadline = stored.ns > 0 ? stored : state::successor_deadline(next.group());
        const auto& rollout = next.details().rollout;
        const bool is_unhealthy = rollout && model::has_failed(*rollout);
        if (!next.client_terminal() && !is_unhealthy && now_ - trial.since < deadline) {
            return {};
        }
        std::string why = model::end_reason(next.task_states());
        if (why.empty() && is_unhealthy) {
            why = rollout->why;
        }
        return {
            Kind::Fail,
            !why.empty() ? why : fmt::format("it was not healthy within {}", to_string(deadline))
        };
    }

    /// The scheduler skips a stop that the disruption limit forbids, and only this evaluation
    /// brings it back to it.
    ReplacementStep retry(const AllocView& old, ReplacementOwner owner, ReplacementTrial& trial) {
        bool is_held = false;
        if (sched::is_planned_disruption(snapshot_, old, wall_)) {
            auto& room = rooms_[{old.namespace_(), old.job_id(), old.task_group(), owner}];
            room = room ? room : sched::room_to_stop(snapshot_, old, wall_);
            is_held = *room == 0;
        }
        const bool was_held = std::exchange(trial.was_held, is_held);
        const bool is_overdue =
            now_ - trial.evaluated >= kReplacementRetriedAfter && !lacks_room(snapshot_, old);
        if (is_held || (!was_held && !is_overdue)) {
            return {};
        }
        trial.evaluated = now_;
        return {Kind::Evaluate};
    }

    const state::Snapshot& snapshot_;
    const NodeProbes& probes_;
    Instant now_;
    WallTime wall_;
    std::map<
        std::tuple<std::string, std::string, std::string, ReplacementOwner>,
        std::optional<std::int64_t>>
        rooms_;
};

}  // namespace

bool is_replaced_beside(const AllocView& alloc) {
    // This includes a canary, which may be promoted before the request is applied.
    return model::starts_successor_first(alloc.job(), alloc.group()) &&
           alloc.client_status() == model::AllocClientStatus::Running;
}

state::commands::TransitionItem planned_replacement(
    const AllocView& alloc, ReplacementOwner owner, const Uuid& owner_id
) {
    // A successor that cannot get a lock on the volume would fail, and block the drain.
    const bool leaves_writable_volume =
        owner == ReplacementOwner::Drain &&
        std::ranges::any_of(alloc.group().volumes, [](const auto& entry) {
            return !entry.second.read_only;
        });
    return {
        .alloc_id = alloc.id(),
        .transition = {.migrate = true},
        .start_first = owner == ReplacementOwner::Failover ||
                       (!leaves_writable_volume && is_replaced_beside(alloc)),
        .owner = owner,
        .owner_id = owner_id
    };
}

const model::AllocReplacement* failed_replacement(const AllocView& alloc) {
    const auto& replacement = alloc.details().replacement;
    return replacement && !replacement->failure.empty() ? replacement.get() : nullptr;
}

bool lacks_room(const state::Snapshot& snapshot, const AllocView& alloc) {
    const model::JobSummary* summary = snapshot.job_summary(alloc.namespace_(), alloc.job_id());
    if (summary == nullptr) {
        return false;
    }
    const auto group = summary->summary.find(alloc.task_group());
    return group != summary->summary.end() && group->second.queued > 0;
}

void Replacements::rebuild(const state::Snapshot& snapshot, Instant now) {
    for (const AllocView alloc : snapshot.allocs()) {
        if (is_followed(snapshot, alloc)) {
            open_.try_emplace(alloc.id(), ReplacementTrial{.since = now, .evaluated = now});
        }
    }
    nudge(now);
}

void Replacements::applied(
    const state::Effects& effects, const state::Snapshot& snapshot, Instant now
) {
    if (effects.command != state::CommandType::AllocDesiredTransition) {
        return;
    }
    for (const state::AllocChange& change : effects.allocs) {
        if (const auto alloc = snapshot.alloc(change.id); alloc && is_followed(snapshot, *alloc)) {
            open_.try_emplace(change.id, ReplacementTrial{.since = now, .evaluated = now});
        }
    }
}

void Replacements::check_invariants(const state::Snapshot& snapshot) const {
    for (const AllocView old : snapshot.allocs()) {
        const model::AllocReplacement* record = old.details().replacement.get();
        if (record == nullptr || record->owner == ReplacementOwner::None) {
            continue;
        }
        const bool is_open = state::is_open_replacement(record);
        NL_ASSERT(!is_open || open_.contains(old.id()));
        NL_ASSERT(!is_open || old.details().desired_transition.migrate.value_or(false));
        NL_ASSERT(
            !record->pending || (is_open && record->order == model::ReplacementOrder::StartFirst)
        );
        NL_ASSERT((record->result == model::ReplacementResult::Failed) == !record->failure.empty());
        NL_ASSERT(record->result != model::ReplacementResult::Succeeded || old.terminal());
        NL_ASSERT((record->owner == ReplacementOwner::Restart) == !record->owner_id.is_nil());
        NL_ASSERT(record->deadline > Duration{});
        if (const auto next = snapshot.alloc(record->successor)) {
            NL_ASSERT(next->job_id() == old.job_id() && next->task_group() == old.task_group());
            NL_ASSERT(next->create_index() > record->create_index);
        }
    }
}

void Replacements::nudge(Instant now) {
    if (!open_.empty()) {
        due_ = std::min(due_, now + kReplacementsCheckedAfter);
    }
}

std::vector<state::Command> Replacements::tick(
    const state::Snapshot& snapshot, Disruptions& disruptions, Instant now, WallTime wall, Rng& rng
) {
    if (open_.empty() || now < due_) {
        return {};
    }
    due_ = now + interval_;
    std::erase_if(open_, [&](const auto& entry) {
        const auto alloc = snapshot.alloc(entry.first);
        return !alloc || !is_followed(snapshot, *alloc);
    });
    using Kind = ReplacementStep::Kind;
    ReplacementRound round(snapshot, probes_, now, wall);
    state::commands::ReplacementsEnd ends;
    state::commands::AllocDesiredTransition transitions;
    std::set<Disruptions::JobKey> jobs;
    std::set<Disruptions::JobKey> to_evaluate;
    for (auto& [id, trial] : open_) {
        const AllocView old = *snapshot.alloc(id);
        const Disruptions::JobKey key{old.namespace_(), old.job_id()};
        if (!disruptions.is_settled(key)) {
            continue;
        }
        ReplacementStep step = round.step_of(old, trial);
        if (step.kind == Kind::Wait) {
            continue;
        }
        NL_ASSERT((step.kind == Kind::Fail) == !step.failure.empty());
        jobs.insert(key);
        if (!old.terminal()) {
            to_evaluate.insert(key);
        }
        const bool is_cancelled = step.kind == Kind::Cancel;
        if (is_cancelled && !state::is_open_replacement(old.details().replacement.get())) {
            transitions.items.push_back({.alloc_id = id, .transition = {.migrate = false}});
        } else if (step.kind != Kind::Evaluate) {
            ends.items.push_back({id, trial.successor, std::move(step.failure), is_cancelled});
        }
    }
    // The evaluations go with the last command, so that they see the effects of both.
    auto& evals = ends.items.empty() ? transitions.evals : ends.evals;
    for (const Disruptions::JobKey& key : jobs) {
        disruptions.begin(key);
        if (to_evaluate.contains(key)) {
            evals.push_back(
                job_evaluation(*snapshot.job(key.first, key.second), "alloc-stop", wall, rng)
            );
        }
    }
    std::vector<state::Command> out;
    if (!transitions.items.empty() || !transitions.evals.empty()) {
        out.push_back(state::make_command(transitions, wall, rng.next()));
    }
    if (!ends.items.empty()) {
        out.push_back(state::make_command(ends, wall, rng.next()));
    }
    return out;
}

}  // namespace nl::server
