#pragma once
// Gives allocations their turn to take changed files (template change_mode "rollout"): as many of a
// group at a time as its update block allows, the next ones when those do well. One that does badly
// keeps the others from it until it does well, which the next change of the files may bring about.
// What waits and what came of each turn stands in the allocations (model/allocation/rollout.h), so
// a new leader goes on. Acts only by commands. Owned by server::Leader; rebuilt from a snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "server/updates/disruptions.h"
#include "state/command.h"
#include "state/snapshot.h"

#include <set>
#include <string>
#include <vector>

namespace nl::server {

/// Turns in one command at most; the rest follows with the next.
inline constexpr std::size_t kTurnsTogetherMax = 4096;

/// Whether a task of the job takes changed files or tokens in turn.
bool uses_rollouts(const model::Job& job);

class Rollouts {
public:
    /// `interval`: how often is looked when nothing changes.
    explicit Rollouts(Duration interval) : interval_(interval) {}

    void rebuild(const state::Snapshot& snapshot, Instant now);
    /// Something waits for the turn of an allocation of this job.
    void waits(const std::string& ns, const std::string& job, Instant now);
    /// Allocations changed somewhere: look soon.
    void nudge(Instant now);
    std::vector<state::Command> tick(
        const state::Snapshot& snapshot,
        Disruptions& disruptions,
        Instant now,
        WallTime wall,
        Rng& rng
    );
    Instant next_deadline() const { return jobs_.empty() ? Instant::max() : due_; }

private:
    Duration interval_;
    std::set<Disruptions::JobKey> jobs_;
    Instant due_ = Instant::max();
    /// Until the next look when something changes; longer the more there is to look at.
    Duration pause_{};
};

}  // namespace nl::server
