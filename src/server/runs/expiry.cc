#include "server/runs/expiry.h"

#include "server/nodes/node_evals.h"
#include "state/commands/job.h"

#include <algorithm>

namespace nl::server {
namespace {

/// A stop that the state does not show after this long was lost.
constexpr Duration kExpiryRetry = seconds(5);
/// The wall clock may be changed, so it is read at least this often.
constexpr Duration kExpiryPoll = seconds(30);

}  // namespace

void JobExpiry::set_expiry(const Key& key, std::optional<WallTime> at) {
    if (const auto known = expiry_of_.find(key); known != expiry_of_.end()) {
        expiries_.erase({known->second, key});
        expiry_of_.erase(known);
    }
    if (at) {
        expiry_of_.emplace(key, *at);
        expiries_.emplace(*at, key);
    }
}

void JobExpiry::set_due(Instant now, WallTime wall) {
    due_ = Instant::max();
    if (!expiries_.empty()) {
        const WallTime at = expiries_.begin()->first;
        due_ = at <= wall ? now : now + std::min(at - wall, kExpiryPoll);
    }
}

void JobExpiry::rebuild(const state::Snapshot& snapshot, Instant now, WallTime wall) {
    for (const state::JobRow& row : snapshot.jobs()) {
        if (row.job->ttl) {
            changed(row.job->namespace_, row.job->id, snapshot, now, wall);
        }
    }
}

void JobExpiry::changed(
    const std::string& ns,
    const std::string& job_id,
    const state::Snapshot& snapshot,
    Instant now,
    WallTime wall
) {
    const auto job = snapshot.job(ns, job_id);
    // A finished batch job has nothing left to stop.
    const bool expires = job != nullptr && !job->stop && job->ttl && job->status != "dead";
    set_expiry(
        {ns, job_id}, expires ? std::optional(WallTime{job->submit_time} + *job->ttl) : std::nullopt
    );
    set_due(now, wall);
}

std::vector<state::Command> JobExpiry::tick(
    const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
) {
    std::vector<state::Command> commands;
    if (now < due_) {
        return commands;
    }
    while (!expiries_.empty() && expiries_.begin()->first <= wall) {
        const Key key = expiries_.begin()->second;
        const auto job = snapshot.job(key.first, key.second);
        if (job == nullptr || job->stop) {
            set_expiry(key, std::nullopt);
            continue;
        }
        set_expiry(key, wall + kExpiryRetry);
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
