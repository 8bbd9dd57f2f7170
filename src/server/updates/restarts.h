#pragma once
// Runs every restart of a job, in place or by replacement (docs/adr/0221). A restart is an
// evaluation that schedulers ignore, with a record (model/allocation/restart.h). It stays pending
// during the restart, and finishing it stops the restart. A step is stored before it begins. Below
// feature level 15, records are only in memory, and so are the evaluations of all but rolling
// restarts. Owned by server::Leader; rebuilt from a snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "base/uuid.h"
#include "model/allocation/evaluation.h"
#include "server/nodes/node_reachability.h"
#include "server/updates/disruptions.h"
#include "server/updates/restart_round.h"
#include "state/command.h"
#include "state/queries/replacements.h"
#include "state/snapshot.h"

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace nl::server {

inline bool is_restart(const model::Evaluation& eval) {
    return eval.triggered_by == state::kJobRestart;
}
inline bool is_rolling_restart(const model::Evaluation& eval) {
    return is_restart(eval) &&
           (!eval.restart || eval.restart->options.method == model::RestartMethod::Rolling);
}

/// Returns the evaluation that represents a new restart of the job. Its annotations contain the
/// number of allocations to restart in each selected group. The caller chooses `id`. A rolling
/// restart has no record if the state cannot store one.
model::Evaluation restart_evaluation(
    const state::Snapshot& snapshot,
    const model::Job& job,
    const Uuid& id,
    WallTime wall,
    model::RestartOptions options = {}
);

/// Returns what the state can store of the restart, or nothing if it belongs in the leader's
/// memory.
std::optional<model::Evaluation> stored_restart(
    const state::Snapshot& snapshot, model::Evaluation restart
);

/// Lets a paused restart go on, even after a failure.
void resume_restart(model::RestartRecord& record);

class Restarts {
public:
    /// `interval` is the poll interval when nothing changes. `reach` must outlive the object.
    Restarts(Duration interval, const NodeReachability& reach)
        : interval_(interval), reach_(reach) {}

    /// Call when a restart was stored, or a user has changed one that is only in memory.
    void changed(model::Evaluation eval, const state::Snapshot& snapshot, Instant now);
    /// Schedules a check soon. Call when allocations or services change.
    void nudge(Instant now);
    std::vector<state::Command> tick(
        const state::Snapshot& snapshot,
        Disruptions& disruptions,
        Instant now,
        WallTime wall,
        Rng& rng
    );
    Instant next_deadline() const { return runs_.empty() ? Instant::max() : due_; }

    /// Returns the calls to nodes that tick() has asked for. Each must end in call_finished().
    std::vector<CallOpen> take_calls() { return std::exchange(unsent_calls_, {}); }
    static bool owns_call(std::uint64_t call) { return call >> kCallBits == 1; }
    void call_finished(const CallFinished& finished, Instant now);

    /// Returns the job's restarts whose records the state lacks.
    std::vector<std::shared_ptr<const model::Evaluation>> in_memory(
        const state::Snapshot& snapshot, const Disruptions::JobKey& job
    ) const;

private:
    /// The API's calls are below this range, and those of volumes above it.
    static constexpr unsigned kCallBits = 62;

    struct Run {
        /// It always has a record.
        model::Evaluation eval;
        RestartMemory memory{};
    };

    Duration interval_;
    const NodeReachability& reach_;
    std::map<Uuid, Run> runs_;
    /// The last ones that the state has no record of, until their commands have read the result.
    std::deque<model::Evaluation> ended_;
    /// The restart and the allocation of each call in flight.
    std::map<std::uint64_t, std::pair<Uuid, Uuid>> calls_;
    std::vector<CallOpen> unsent_calls_;
    std::uint64_t next_call_{std::uint64_t{1} << kCallBits};
    Instant due_ = Instant::max();
};

}  // namespace nl::server
