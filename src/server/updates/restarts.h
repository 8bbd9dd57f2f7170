#pragma once
// Performs rolling restarts of jobs. Replaces the allocations that existed at the time of the
// request, up to the migrate block's max_parallel per group, and continues only when the
// replacements are healthy. A restart is stored as an evaluation that schedulers ignore. It stays
// pending during the restart, and finishing it stops the restart. Acts only through commands. Owned
// by server::Leader; rebuilt from a snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "base/uuid.h"
#include "model/allocation/evaluation.h"
#include "server/updates/disruptions.h"
#include "state/command.h"
#include "state/queries/replacements.h"
#include "state/snapshot.h"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace nl::server {

inline bool is_restart(const model::Evaluation& eval) {
    return eval.triggered_by == state::kJobRestart;
}

/// Returns the evaluation that represents a new restart of the job. Its annotations contain the
/// number of allocations to replace in each group. The caller chooses `id`.
model::Evaluation restart_evaluation(
    const state::Snapshot& snapshot, const model::Job& job, const Uuid& id, WallTime wall
);

/// Says what the pending restart is waiting for, in a sentence that begins with "Waiting", or
/// returns "".
std::string describe_restart_wait(
    const state::Snapshot& snapshot, const model::Evaluation& restart, WallTime wall
);

class Restarts {
public:
    explicit Restarts(Duration interval) : interval_(interval) {}

    /// Call when a restart starts or finishes.
    void changed(const model::Evaluation& eval, Instant now);
    /// Schedules a check soon. Call when allocations change.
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
    /// The poll interval when nothing changes.
    Duration interval_;
    /// A restart fails if the number of allocations that are left stays the same for too long.
    struct Progress {
        std::size_t left{0};
        Instant since;
        /// Since when nothing has been pending that could let it proceed.
        std::optional<Instant> stuck_since{};
    };
    std::map<Uuid, Progress> evals_;
    Instant due_ = Instant::max();
};

}  // namespace nl::server
