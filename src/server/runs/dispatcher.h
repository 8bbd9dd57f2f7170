#pragma once
// Lets dispatched children of a parameterized job go when the job says how many may run at once
// (`max_parallel`): a child is registered without an evaluation and gets one here, highest priority
// first, then the one dispatched first. A child counts until it is dead. What `job backfill` makes
// of a periodic job waits in the same way (Job::backfill_parallel). Also stops jobs whose time to
// live is over. Acts only by commands; needs no memory that the state does not have, so a new
// leader goes on where the former one was. Owned by server::Leader; rebuilt from a snapshot.
// Source: our additions to Nomad's parameterized block and job (docs/guides/job-lives.md).

#include "base/rng.h"
#include "base/time.h"
#include "state/command.h"
#include "state/snapshot.h"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace nl::server {

/// Children let go by one command; the next come with the next.
inline constexpr std::size_t kReleasedAtOnce = 256;

class Dispatcher {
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
    /// Returns true if the job is known to wait for its turn. An evaluation ends that wait.
    bool is_queued(const std::string& ns, const std::string& job_id) const;
    std::vector<state::Command> tick(
        const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
    );
    Instant next_deadline() const { return due_; }

private:
    using Key = std::pair<std::string, std::string>;
    /// A child's place in its queue: negated priority, create index and ID.
    using Rank = std::tuple<std::int64_t, Index, std::string>;
    /// A dispatched or backfilled job that has not ended.
    struct Child {
        std::string parent_id;
        /// Set while it waits for its turn.
        std::optional<Rank> rank;
        /// The limit that it was created with, or 0.
        std::int64_t limit{};
    };
    /// The children of one parent.
    struct Queue {
        std::set<Rank> waiting;
        std::int64_t running{};
        std::multiset<std::int64_t> limits;
    };

    /// Brings the child's entry up to date. `job` is null if it was removed.
    void track(const Key& key, const model::Job* job, const state::Snapshot& snapshot);
    void set_expiry(const Key& key, std::optional<WallTime> at);
    void set_due(Instant now, WallTime wall);
    std::optional<state::Command> release(
        const state::Snapshot& snapshot, const Key& parent, Instant now, WallTime wall, Rng& rng
    );

    std::map<Key, Child> children_;
    /// By parent.
    std::map<Key, Queue> queues_;
    /// Parents whose queue or limit has changed.
    std::set<Key> look_at_;
    /// Children let go by a command that the state does not show yet, and since when.
    std::map<Key, Instant> released_;
    std::map<Key, WallTime> expiry_of_;
    std::set<std::pair<WallTime, Key>> expiries_;
    Instant due_ = Instant::max();
};

/// Whether a child waits for its turn: registered, but never evaluated.
bool waits_for_turn(const state::Snapshot& snapshot, const model::Job& child);

}  // namespace nl::server
