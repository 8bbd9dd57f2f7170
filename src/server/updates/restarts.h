#pragma once
// Restarts whole jobs: replaces the allocations that a job had when somebody asked for it, as many
// of a group at a time as its migrate block allows (max_parallel), and goes on when their
// replacements run well. One that does not get well keeps the others running. A restart is an
// evaluation that no scheduler works on: it is pending while the restart goes on, and whoever ends
// it stops the restart. Acts only by commands. Owned by server::Leader; rebuilt from a snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "base/uuid.h"
#include "model/allocation/evaluation.h"
#include "server/updates/disruptions.h"
#include "state/command.h"
#include "state/snapshot.h"

#include <set>
#include <string_view>
#include <vector>

namespace nl::server {

/// What such an evaluation is triggered by.
inline constexpr std::string_view kJobRestart = "job-restart";

inline bool is_restart(const model::Evaluation& eval) {
    return eval.triggered_by == kJobRestart;
}

/// The evaluation that stands for a restart of the job from now on; its annotations say how many
/// allocations of each group are to be replaced. `id` is the caller's to choose.
model::Evaluation restart_evaluation(
    const state::Snapshot& snapshot, const model::Job& job, const Uuid& id, WallTime wall
);

class Restarts {
public:
    explicit Restarts(Duration interval) : interval_(interval) {}

    /// A restart began or ended.
    void changed(const model::Evaluation& eval, Instant now);
    /// Allocations changed somewhere: look soon.
    void nudge(Instant now);
    std::vector<state::Command> tick(
        const state::Snapshot& snapshot,
        Disruptions& disruptions,
        Instant now,
        WallTime wall,
        Rng& rng
    );
    Instant next_deadline() const { return evals_.empty() ? Instant::max() : due_; }

private:
    /// How often restarts are looked at when nothing changes.
    Duration interval_;
    std::set<Uuid> evals_;
    Instant due_ = Instant::max();
};

}  // namespace nl::server
