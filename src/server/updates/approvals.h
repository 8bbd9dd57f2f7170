#pragma once
// Approves a version whose deployment has failed, once all instances run it and have become
// healthy, as after a missing secret was set. Until then, whatever replaces an instance installs
// the previous version. Acts only through commands. Owned by server::Leader; rebuilt from a
// snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "state/command.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace nl::server {

class Approvals {
public:
    /// When a task of the job last started, and when its instances or their checks last changed.
    using LastChange = std::pair<WallTime, Index>;

    void rebuild(const state::Snapshot& snapshot, Instant now);
    void applied(const state::Effects& effects, const state::Snapshot& snapshot, Instant now);
    std::vector<state::Command> tick(
        const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
    );
    Instant next_deadline() const { return due_; }

private:
    /// The namespace and the ID.
    using JobKey = std::pair<std::string, std::string>;
    struct Watch {
        Instant due = Instant::max();
        /// Limits the time that is spent on a large job.
        Instant not_before{};
        /// Set while all instances are healthy, as they have been since `healthy_since`.
        std::optional<LastChange> last_change{};
        Instant healthy_since{};
        std::uint64_t version{};
    };

    void check_soon(Watch& watch, Instant now);
    static std::optional<state::Command> check(
        const state::Snapshot& snapshot,
        const model::Deployment& deployment,
        Watch& watch,
        Instant now,
        WallTime wall,
        Rng& rng
    );
    /// Revokes the approval of a version that crashes soon after it. Resets `watch.last_change`
    /// once there is nothing left to watch.
    static std::optional<state::Command> check_approved(
        const state::Snapshot& snapshot,
        const JobKey& key,
        Watch& watch,
        Instant now,
        WallTime wall,
        Rng& rng
    );

    std::map<JobKey, Watch> watches_;
    /// No watch is due before this.
    Instant due_ = Instant::max();
};

}  // namespace nl::server
