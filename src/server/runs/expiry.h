#pragma once
// Stops jobs whose time to live (`ttl`) is over. Owned by server::Leader, and rebuilt from a
// snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "state/command.h"
#include "state/snapshot.h"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace nl::server {

class JobExpiry {
public:
    void rebuild(const state::Snapshot& snapshot, Instant now, WallTime wall);
    /// The job was registered, changed its status, or was removed.
    void changed(
        const std::string& ns,
        const std::string& job_id,
        const state::Snapshot& snapshot,
        Instant now,
        WallTime wall
    );
    std::vector<state::Command> tick(
        const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
    );
    Instant next_deadline() const { return due_; }

private:
    using Key = std::pair<std::string, std::string>;

    void set_expiry(const Key& key, std::optional<WallTime> at);
    void set_due(Instant now, WallTime wall);

    std::map<Key, WallTime> expiry_of_;
    std::set<std::pair<WallTime, Key>> expiries_;
    Instant due_ = Instant::max();
};

}  // namespace nl::server
