#pragma once
// Launches jobs after runs of other jobs (periodic { after = ["job.backup"] }): each end of such a
// run that the job's condition wants makes one launch. Which ends were dealt with is told by the
// index of the last one (state::PeriodicLaunch::followed), so that neither a change of leader nor a
// clock that jumps launches twice or forgets one. Ends before the job was registered count for
// nothing. Acts only by commands. Owned by server::Leader; rebuilt from a snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "state/command.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace nl::server {

class RunTriggers {
public:
    void rebuild(const state::Snapshot& snapshot, Instant now);
    void applied(const state::Effects& effects, const state::Snapshot& snapshot, Instant now);
    std::vector<state::Command> tick(
        const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
    );
    Instant next_deadline() const;

private:
    /// Namespace and id of a job.
    using Key = std::pair<std::string, std::string>;

    void take_in(const Key& follower, const state::Snapshot& snapshot, Instant now);

    /// Who is launched after runs of that job.
    std::map<Key, std::set<Key>> followers_;
    /// When to look at a follower: at once, or again after a command that may have been lost.
    std::map<Key, Instant> due_;
};

}  // namespace nl::server
