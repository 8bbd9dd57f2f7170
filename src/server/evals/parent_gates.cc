#include "server/evals/parent_gates.h"

#include "server/nodes/node_evals.h"
#include "state/commands/eval.h"

#include <algorithm>

namespace nl::server {
namespace {

/// The most children that one command releases.
constexpr std::int64_t kReleasedAtOnce = 256;
/// A release that the state does not show after this long was lost.
constexpr Duration kReleaseTimeout = seconds(5);

bool has_running_tasks(const state::Snapshot& snapshot, const JobKey& job) {
    return std::ranges::any_of(
        snapshot.allocs_of_job(job.first, job.second),
        [](const state::AllocView alloc) {
            return alloc.client_status() == model::AllocClientStatus::Running;
        }
    );
}

/// Returns true if the job counts against its parent's limit. Scheduled launches do not.
bool counts_against_limit(const state::Snapshot& snapshot, const model::Job& job) {
    return (job.dispatched || job.backfill_parallel > 0) &&
           (job.stop ? has_running_tasks(snapshot, {job.namespace_, job.id}) : job.status != "dead"
           );
}

std::int64_t limit_at_creation(const model::Job& child) {
    return child.backfill_parallel > 0 || !child.parameterized_job
               ? child.backfill_parallel
               : child.parameterized_job->max_parallel;
}

const model::Evaluation* gated_retry(const state::Snapshot& snapshot, const model::Job& child) {
    for (const model::Evaluation& eval : snapshot.evals_of_job(child.namespace_, child.id)) {
        if (waits_at_gate(eval)) {
            return &eval;
        }
    }
    return nullptr;
}

}  // namespace

bool has_parallel_limit(const model::Job& child) {
    return (child.dispatched || child.backfill_parallel > 0) && limit_at_creation(child) > 0;
}

bool waits_at_gate(const model::Evaluation& eval) {
    return eval.status == model::EvalStatus::Blocked && eval.triggered_by == kRetryTrigger;
}

bool waits_for_turn(const state::Snapshot& snapshot, const model::Job& child) {
    if (!has_parallel_limit(child) || child.stop || child.periodic) {
        return false;
    }
    const bool is_new = child.status == "pending" &&
                        snapshot.evals_of_job(child.namespace_, child.id).empty() &&
                        snapshot.allocs_of_job(child.namespace_, child.id).empty();
    return is_new || gated_retry(snapshot, child) != nullptr;
}

ParentGates::ParentGates(const state::Snapshot& snapshot) : snapshot_(snapshot) {
    for (const state::JobRow& row : snapshot_.jobs()) {
        if (counts_against_limit(snapshot_, *row.job)) {
            track({row.job->namespace_, row.job->id}, row.job.get());
        }
    }
}

void ParentGates::job_changed(const JobKey& key) {
    const auto job = snapshot_.job(key.first, key.second);
    if (gates_.contains(key)) {
        changed_.insert(key);
    }
    if (!released_.empty() && (job == nullptr || !waits_for_turn(snapshot_, *job))) {
        released_.erase(key);
    }
    track(key, job.get());
}

void ParentGates::eval_changed(const model::Evaluation& eval) {
    if (children_.empty()) {
        return;
    }
    const JobKey key{eval.namespace_, eval.job_id};
    const auto child = children_.find(key);
    if (child != children_.end() &&
        (child->second.rank || released_.contains(key) || waits_at_gate(eval))) {
        job_changed(key);
    }
}

void ParentGates::track(const JobKey& key, const model::Job* job) {
    // A purged child keeps its place until it has exited.
    if (job == nullptr && has_running_tasks(snapshot_, key)) {
        return;
    }
    if (const auto known = children_.extract(key)) {
        const Child& child = known.mapped();
        const JobKey parent{key.first, child.parent_id};
        Gate& gate = gates_.at(parent);
        if (child.rank) {
            gate.waiting.erase({*child.rank, key.second});
            gate.waiting_allocs -= child.allocs;
        } else {
            --gate.running;
        }
        gate.limits.erase(gate.limits.find(child.limit));
        if (gate.limits.empty()) {
            gates_.erase(parent);
        } else if (!gate.waiting.empty()) {
            changed_.insert(parent);
        }
    }
    if (job == nullptr || !counts_against_limit(snapshot_, *job)) {
        return;
    }
    const JobKey parent{key.first, job->parent_id};
    Gate& gate = gates_[parent];
    Child child{.parent_id = job->parent_id, .rank = {}, .limit = limit_at_creation(*job)};
    if (!released_.contains(key) && waits_for_turn(snapshot_, *job)) {
        child.rank =
            QueueRank{.urgency = -job->priority, .is_batch = true, .submitted = job->create_index};
        for (const model::TaskGroup& group : job->task_groups) {
            child.allocs += group.count;
        }
        gate.waiting.emplace(*child.rank, key.second);
        gate.waiting_allocs += child.allocs;
        changed_.insert(parent);
    } else {
        ++gate.running;
    }
    gate.limits.insert(child.limit);
    children_.emplace(key, std::move(child));
}

std::optional<state::Command> ParentGates::release(
    const JobKey& parent, Instant now, WallTime wall, Rng& rng
) {
    const auto found = gates_.find(parent);
    const model::JobSummary* summary = snapshot_.job_summary(parent.first, parent.second);
    if (found == gates_.end() || (summary != nullptr && summary->paused)) {
        return std::nullopt;
    }
    const Gate& gate = found->second;
    // A backfill has its own limit, and so have the children of a job that was purged.
    std::int64_t limit = *gate.limits.rbegin();
    if (const auto job = snapshot_.job(parent.first, parent.second);
        job != nullptr && job->parameterized_job && !job->dispatched) {
        limit = job->parameterized_job->max_parallel;
    }
    const std::int64_t room =
        std::min(kReleasedAtOnce, limit > 0 ? limit - gate.running : kReleasedAtOnce);
    std::vector<JobKey> next;
    for (auto at = gate.waiting.begin(); at != gate.waiting.end() && std::ssize(next) < room;
         ++at) {
        next.emplace_back(parent.first, at->second);
    }
    state::commands::EvalUpsert command;
    for (const JobKey& key : next) {
        const auto child = snapshot_.job(key.first, key.second);
        if (child != nullptr && waits_for_turn(snapshot_, *child)) {
            const model::Evaluation* retry = gated_retry(snapshot_, *child);
            command.evals.push_back(
                retry != nullptr ? *retry : job_evaluation(*child, "job-register", wall, rng)
            );
            command.evals.back().status = model::EvalStatus::Pending;
            released_[key] = now + kReleaseTimeout;
            resend_at_ = std::min(resend_at_, now + kReleaseTimeout);
        }
        track(key, child.get());
    }
    if (command.evals.empty()) {
        return std::nullopt;
    }
    return state::make_command(command, wall, rng.next());
}

std::vector<state::Command> ParentGates::tick(Instant now, WallTime wall, Rng& rng) {
    if (resend_at_ <= now) {
        resend_at_ = Instant::max();
        for (const auto& [key, at] : std::exchange(released_, {})) {
            if (at > now) {
                released_.emplace(key, at);
                resend_at_ = std::min(resend_at_, at);
            } else {
                track(key, snapshot_.job(key.first, key.second).get());
            }
        }
    }
    std::vector<state::Command> commands;
    for (const JobKey& parent : std::exchange(changed_, {})) {
        if (auto command = release(parent, now, wall, rng)) {
            commands.push_back(std::move(*command));
        }
    }
    return commands;
}

Instant ParentGates::next_deadline() const {
    if (!changed_.empty()) {
        return {};
    }
    return released_.empty() ? Instant::max() : resend_at_;
}

}  // namespace nl::server
