#pragma once
// Watches running deployments: wakes the scheduler when allocations become healthy so that the next
// step begins, lets unhealthy ones be tried again while the group's policy and progress deadline
// allow it and fails the deployment when they do not, promotes canaries by itself where asked, and
// goes back to the last stable version (server/rollback). Deadlines are kept in time that passes: a
// calendar that is set moves none, and a new leader lets nodes speak before one is over. Acts only
// by commands. Owned by server::Leader; rebuilt from a snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "base/uuid.h"
#include "state/command.h"
#include "state/snapshot.h"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace nl::server {

struct DeploymentOptions {
    /// The least time between two looks at one deployment; changes in between are seen together.
    Duration batch = milliseconds(250);
    /// Versions kept of a job that goes back, as in state::commands::JobRegister.
    std::uint32_t keep_versions{0};
};

class Deployments {
public:
    explicit Deployments(DeploymentOptions options) : options_(options) {}

    void rebuild(const state::Snapshot& snapshot, Instant now);
    /// The deployment itself has changed.
    void changed(const Uuid& deployment, Instant now);
    /// One of its allocations has: to the better, which its counts tell, or it `fails`, which only
    /// looking at them all explains.
    void alloc_changed(const Uuid& deployment, bool fails, Instant now);
    /// A command of this duty was lost on its way: what it said is said again if it still holds.
    void look_again(Instant now);
    /// Commands that are due.
    std::vector<state::Command> tick(
        const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
    );
    Instant next_deadline() const;

    /// A deadline of the state, as first seen by this leader.
    struct Deadline {
        WallTime at;
        Instant due;
        /// Of a group's progress: its healthy allocations then.
        std::int64_t healthy{0};
    };

private:
    struct Stage {
        /// None before the first look.
        std::optional<model::DeploymentStatus> status;
        std::int64_t promoted{0};

        bool operator==(const Stage&) const = default;
    };
    struct Watch {
        /// Look no earlier; max if nothing is known to come.
        Instant due = Instant::max();
        /// Look at its allocations no earlier: there may be many.
        Instant allocs_due = Instant::max();
        /// At the last look.
        Stage stage;
        /// Healthy allocations when the scheduler was last woken.
        std::int64_t healthy_seen{0};
        /// Available allocations at the last look, unless a step was in progress.
        std::optional<std::int64_t> available_seen;
        /// By allocation without a verdict: when its tasks have run for long enough, and when it
        /// must be healthy.
        std::map<Uuid, Deadline> ripe;
        std::map<Uuid, Deadline> judged;
        /// By group.
        std::map<std::string, Deadline> progress;
    };

    void set_due(const Uuid& deployment, Watch& watch, Instant due);
    /// The next moment at which deployments are looked at: all that changed since the last one,
    /// so that what they need travels in one command.
    Instant next_round(Instant now) const;
    /// `evals`: what needs nothing but the scheduler.
    std::optional<state::Command> step(
        const model::Deployment& d,
        Watch& watch,
        Instant& due,
        const state::Snapshot& snapshot,
        Instant now,
        WallTime wall,
        Rng& rng,
        std::vector<model::Evaluation>& evals
    );

    DeploymentOptions options_;
    std::map<Uuid, Watch> watches_;
    std::set<std::pair<Instant, Uuid>> by_due_;
};

}  // namespace nl::server
