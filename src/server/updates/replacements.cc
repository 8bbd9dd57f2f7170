#include "server/updates/replacements.h"

#include "model/allocation/end_reason.h"
#include "model/allocation/instance_data.h"
#include "sched/reconcile/availability.h"
#include "server/nodes/node_evals.h"
#include "state/commands/replacement.h"
#include "state/features.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>

namespace nl::server {
namespace {

/// Allocation changes within this window are handled together.
constexpr Duration kReplacementsCheckedAfter = milliseconds(50);
/// How long a successor may wait for a node. Only a drain waits for longer.
constexpr Duration kSuccessorPlacedWithin = seconds(30);

bool has_pending_replacement(const state::AllocView& alloc) {
    const auto& replacement = alloc.details().replacement;
    return replacement && replacement->pending && !alloc.terminal();
}

bool lacks_node(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    const model::Node* node = snapshot.node(alloc.node_id());
    const model::JobSummary* summary = snapshot.job_summary(alloc.namespace_(), alloc.job_id());
    if (node == nullptr || node->drain_strategy || summary == nullptr) {
        return false;
    }
    const auto group = summary->summary.find(alloc.task_group());
    return group != summary->summary.end() && group->second.queued > 0;
}

/// Returns "" if the successor is healthy, why it has failed, or nullopt if that is still open.
std::optional<std::string> outcome_of_successor(
    const state::Snapshot& snapshot, const state::AllocView& old, Duration waited, WallTime wall
) {
    const auto next = snapshot.alloc(old.details().replacement->successor);
    if (!next || next->server_terminal() || sched::is_leaving(snapshot, *next)) {
        // The scheduler places one.
        if (waited >= kSuccessorPlacedWithin && lacks_node(snapshot, old)) {
            return "no node can run a new allocation";
        }
        return std::nullopt;
    }
    if (sched::is_available_alloc(snapshot, *next, next->group(), wall)) {
        return "";
    }
    const model::TaskGroup& group = next->group();
    const Duration limit = (group.update ? group.update->healthy_deadline : Duration{}) +
                           (group.migrate ? group.migrate->min_healthy_time : Duration{});
    const auto& rollout = next->details().rollout;
    const bool is_unhealthy = rollout && model::has_failed(*rollout);
    if (!next->client_terminal() && !is_unhealthy && waited < limit) {
        return std::nullopt;
    }
    std::string why = model::end_reason(next->task_states());
    if (why.empty() && is_unhealthy) {
        why = rollout->why;
    }
    return !why.empty() ? why : fmt::format("it was not healthy within {}", to_string(limit));
}

}  // namespace

bool is_replaced_beside(const state::Snapshot& snapshot, const state::AllocView& alloc) {
    // This includes a canary, which may be promoted before the request is applied.
    return model::starts_successor_first(alloc.job(), alloc.group()) &&
           alloc.client_status() == model::AllocClientStatus::Running &&
           state::has_planned_replacements(snapshot);
}

state::commands::TransitionItem planned_replacement(
    const state::Snapshot& snapshot, const state::AllocView& alloc
) {
    return {
        .alloc_id = alloc.id(),
        .transition = {.migrate = true},
        .start_first = is_replaced_beside(snapshot, alloc)
    };
}

const model::AllocReplacement* failed_replacement(const state::AllocView& alloc) {
    const auto& replacement = alloc.details().replacement;
    return replacement && !replacement->failure.empty() ? replacement.get() : nullptr;
}

void Replacements::rebuild(const state::Snapshot& snapshot, Instant now) {
    for (const state::AllocView alloc : snapshot.allocs()) {
        if (has_pending_replacement(alloc)) {
            pending_.try_emplace(alloc.id(), Trial{.since = now});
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
        if (const auto alloc = snapshot.alloc(change.id);
            alloc && has_pending_replacement(*alloc)) {
            pending_.try_emplace(change.id, Trial{.since = now});
        }
    }
}

void Replacements::nudge(Instant now) {
    if (!pending_.empty()) {
        due_ = std::min(due_, now + kReplacementsCheckedAfter);
    }
}

std::vector<state::Command> Replacements::tick(
    const state::Snapshot& snapshot, Disruptions& disruptions, Instant now, WallTime wall, Rng& rng
) {
    if (pending_.empty() || now < due_) {
        return {};
    }
    due_ = now + interval_;
    std::erase_if(pending_, [&](const auto& entry) {
        const auto alloc = snapshot.alloc(entry.first);
        return !alloc || !has_pending_replacement(*alloc);
    });
    state::commands::ReplacementsEnd command;
    std::set<Disruptions::JobKey> jobs;
    for (auto& [id, trial] : pending_) {
        const state::AllocView old = *snapshot.alloc(id);
        if (const Uuid& successor = old.details().replacement->successor;
            successor != trial.successor) {
            trial = {successor, now};
        }
        const Disruptions::JobKey key{old.namespace_(), old.job_id()};
        const auto job = snapshot.job(key.first, key.second);
        auto outcome = outcome_of_successor(snapshot, old, now - trial.since, wall);
        if (!outcome || job == nullptr || !disruptions.is_settled(key)) {
            continue;
        }
        command.items.push_back({id, trial.successor, std::move(*outcome)});
        if (jobs.insert(key).second) {
            command.evals.push_back(job_evaluation(*job, "alloc-stop", wall, rng));
        }
    }
    if (jobs.empty()) {
        return {};
    }
    for (const Disruptions::JobKey& job : jobs) {
        disruptions.begin(job);
    }
    return {state::make_command(command, wall, rng.next())};
}

}  // namespace nl::server
