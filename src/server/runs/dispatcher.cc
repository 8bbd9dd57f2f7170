#include "server/runs/dispatcher.h"

#include "server/nodes/node_evals.h"
#include "state/commands/eval.h"
#include "state/commands/job.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

namespace nl::server {
namespace {

/// A command that the state does not show after this long was lost on its way.
constexpr Duration kAgain = seconds(5);
/// The calendar may be set: it is looked at again at least this often.
constexpr Duration kLookAgain = seconds(30);

/// Returns true if the job counts against its parent's limit. Scheduled launches do not.
bool takes_place(const model::Job& job) {
    return (job.dispatched || job.backfill_parallel > 0) && job.status != "dead" && !job.stop;
}

std::int64_t own_limit(const model::Job& child) {
    return child.backfill_parallel > 0 || !child.parameterized_job
               ? child.backfill_parallel
               : child.parameterized_job->max_parallel;
}

/// Whether it is one of several of which only some run at once: dispatched, or made by a backfill.
bool has_turn(const model::Job& child) {
    return child.backfill_parallel > 0 || (child.dispatched && child.parameterized_job &&
                                           child.parameterized_job->max_parallel > 0);
}

}  // namespace

bool waits_for_turn(const state::Snapshot& snapshot, const model::Job& child) {
    return has_turn(child) && child.status == "pending" && !child.stop && !child.periodic &&
           snapshot.evals_of_job(child.namespace_, child.id).empty() &&
           snapshot.allocs_of_job(child.namespace_, child.id).empty();
}

void Dispatcher::set_expiry(const Key& key, std::optional<WallTime> at) {
    if (const auto known = expiry_of_.find(key); known != expiry_of_.end()) {
        expiries_.erase({known->second, key});
        expiry_of_.erase(known);
    }
    if (at) {
        expiry_of_.emplace(key, *at);
        expiries_.emplace(*at, key);
    }
}

void Dispatcher::set_due(Instant now, WallTime wall) {
    due_ = look_at_.empty() ? Instant::max() : now;
    for (const auto& [child, since] : released_) {
        due_ = std::min(due_, since + kAgain);
    }
    if (!expiries_.empty()) {
        const WallTime at = expiries_.begin()->first;
        due_ = std::min(due_, at <= wall ? now : now + std::min(at - wall, kLookAgain));
    }
}

void Dispatcher::rebuild(const state::Snapshot& snapshot, Instant now, WallTime wall) {
    for (const state::JobRow& row : snapshot.jobs()) {
        if (row.job->ttl || takes_place(*row.job)) {
            changed(row.job->namespace_, row.job->id, snapshot, now, wall);
        }
    }
}

void Dispatcher::changed(
    const std::string& ns,
    const std::string& job_id,
    const state::Snapshot& snapshot,
    Instant now,
    WallTime wall
) {
    const Key key{ns, job_id};
    const auto job = snapshot.job(ns, job_id);
    const bool lives = job != nullptr && !job->stop;
    // A finished batch job has nothing left to stop.
    const bool expires = lives && job->ttl && job->status != "dead";
    set_expiry(key, expires ? std::optional(WallTime{job->submit_time} + *job->ttl) : std::nullopt);
    if (queues_.contains(key)) {
        look_at_.insert(key);
    }
    if (!released_.empty() && (job == nullptr || !waits_for_turn(snapshot, *job))) {
        released_.erase(key);
    }
    track(key, job.get(), snapshot);
    set_due(now, wall);
}

bool Dispatcher::is_queued(const std::string& ns, const std::string& job_id) const {
    const auto child = children_.empty() ? children_.end() : children_.find({ns, job_id});
    return child != children_.end() && child->second.rank;
}

void Dispatcher::track(const Key& key, const model::Job* job, const state::Snapshot& snapshot) {
    if (const auto known = children_.extract(key)) {
        const Child& child = known.mapped();
        const Key parent{key.first, child.parent_id};
        Queue& queue = queues_.at(parent);
        if (child.rank) {
            queue.waiting.erase(*child.rank);
        } else {
            --queue.running;
        }
        queue.limits.erase(queue.limits.find(child.limit));
        if (queue.limits.empty()) {
            queues_.erase(parent);
        } else if (!queue.waiting.empty()) {
            look_at_.insert(parent);
        }
    }
    if (job == nullptr || !takes_place(*job)) {
        return;
    }
    const Key parent{key.first, job->parent_id};
    Queue& queue = queues_[parent];
    Child child{.parent_id = job->parent_id, .rank = {}, .limit = own_limit(*job)};
    if (!released_.contains(key) && waits_for_turn(snapshot, *job)) {
        child.rank = Rank{-job->priority, job->create_index, job->id};
        queue.waiting.insert(*child.rank);
        look_at_.insert(parent);
    } else {
        ++queue.running;
    }
    queue.limits.insert(child.limit);
    children_.emplace(key, std::move(child));
}

std::optional<state::Command> Dispatcher::release(
    const state::Snapshot& snapshot, const Key& parent, Instant now, WallTime wall, Rng& rng
) {
    const auto found = queues_.find(parent);
    if (found == queues_.end()) {
        return std::nullopt;
    }
    const Queue& queue = found->second;
    // A backfill has its own limit, and so have the children of a job that was stopped or purged.
    std::int64_t limit = *queue.limits.rbegin();
    if (const auto job = snapshot.job(parent.first, parent.second);
        job != nullptr && job->parameterized_job && !job->dispatched) {
        limit = job->parameterized_job->max_parallel;
    }
    const std::int64_t room = std::min(
        static_cast<std::int64_t>(kReleasedAtOnce),
        limit > 0 ? limit - queue.running : std::ssize(queue.waiting)
    );
    std::vector<Key> next;
    for (auto at = queue.waiting.begin(); at != queue.waiting.end() && std::ssize(next) < room;
         ++at) {
        next.emplace_back(parent.first, std::get<std::string>(*at));
    }
    state::commands::EvalUpsert command;
    for (const Key& key : next) {
        const auto child = snapshot.job(key.first, key.second);
        if (child != nullptr && waits_for_turn(snapshot, *child)) {
            command.evals.push_back(job_evaluation(*child, "job-register", wall, rng));
            released_[key] = now;
        }
        track(key, child.get(), snapshot);
    }
    if (command.evals.empty()) {
        return std::nullopt;
    }
    return state::make_command(command, wall, rng.next());
}

std::vector<state::Command> Dispatcher::tick(
    const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
) {
    std::vector<state::Command> commands;
    if (now < due_) {
        return commands;
    }
    for (auto at = released_.begin(); at != released_.end();) {
        if (at->second + kAgain > now) {
            ++at;
            continue;
        }
        const Key key = at->first;
        at = released_.erase(at);
        track(key, snapshot.job(key.first, key.second).get(), snapshot);
    }
    for (const Key& parent : std::exchange(look_at_, {})) {
        if (auto command = release(snapshot, parent, now, wall, rng)) {
            commands.push_back(std::move(*command));
        }
    }
    while (!expiries_.empty() && expiries_.begin()->first <= wall) {
        const Key key = expiries_.begin()->second;
        const auto job = snapshot.job(key.first, key.second);
        if (job == nullptr || job->stop) {
            set_expiry(key, std::nullopt);
            continue;
        }
        // Stopped again if the command is lost on its way.
        set_expiry(key, wall + kAgain);
        state::commands::JobDeregister command;
        command.namespace_ = key.first;
        command.job_id = key.second;
        if (!job->periodic && (!job->parameterized_job || job->dispatched)) {
            command.eval = job_evaluation(*job, "job-deregister", wall, rng);
        }
        commands.push_back(state::make_command(command, wall, rng.next()));
    }
    set_due(now, wall);
    return commands;
}

}  // namespace nl::server
