#pragma once
// Evaluations that could not place everything, kept until something changes that might help: a node
// of an eligible class joins or changes, or capacity is freed on one. One per job: a newer replaces
// an older, which is handed out as a duplicate. One that lost its place to other plans too often
// waits for no change, only for a quieter moment.
//
// Waking is proportional to the room there is, not to those who wait: a node that has more room
// wakes, in order of priority and age, as many as may fit on it, and looks again whenever one of
// them has come to its end. Nobody is left behind: as long as a node has room that an eligible
// evaluation has not seen (its snapshot is older than the change), and that its smallest group fits
// into, the evaluation is woken or somebody before it is still being scheduled for that room.
//
// Owned by server::Leader, alive only while leading. Source: Nomad's scheduling concepts.

#include "base/strong.h"
#include "base/time.h"
#include "base/uuid.h"
#include "model/allocation/evaluation.h"
#include "server/evals/broker.h"
#include "state/snapshot.h"

#include <compare>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::server {

/// How long an evaluation that gave up because of other plans waits before it is tried again.
inline constexpr Duration kConflictRetryWait = seconds(5);

/// MHz, MiB, MiB, on one node.
struct NodeRoom {
    std::int64_t cpu{0};
    std::int64_t memory_mb{0};
    std::int64_t disk_mb{0};

    bool holds(const NodeRoom& other) const {
        return cpu >= other.cpu && memory_mb >= other.memory_mb && disk_mb >= other.disk_mb;
    }
    friend auto operator<=>(const NodeRoom&, const NodeRoom&) = default;
};

/// What an evaluation waits for.
struct BlockedNeed {
    /// No allocation it waits for takes less, in any of the three. Zero where that cannot be said
    /// (other work might be evicted for it): then any change is worth a try.
    NodeRoom least{};
    /// Allocations that wait, at most.
    std::int64_t count{1};
};

/// Read from the job and from what its last evaluation left queued.
BlockedNeed need_of(const state::Snapshot& snapshot, const model::Evaluation& eval);
/// What new work may take on the node; nullopt if it takes none.
std::optional<NodeRoom> room_of(const state::Snapshot& snapshot, const Uuid& node);

class BlockedEvals {
public:
    using EvalPtr = std::shared_ptr<const model::Evaluation>;
    using RoomOf = std::function<std::optional<NodeRoom>(const Uuid& node)>;

    /// Keeps the evaluation. What it waits for and happened after its snapshot is not missed.
    void block(EvalPtr eval, const BlockedNeed& need, Instant now);
    /// Releases what waits for a quieter moment and has waited long enough.
    void tick(Instant now);
    Instant next_deadline() const;
    /// The job was stopped, changed or placed: whatever it waits with is pointless.
    void forget_job(const JobKey& job);
    /// The evaluation is over, whether it waited here or was woken.
    void forget(const Uuid& eval_id);

    /// A node of this class has, or may have, more room than before.
    void capacity_changed(std::string_view computed_class, const Uuid& node, Index index);
    void node_gone(const Uuid& node);
    /// What a quota frees may help every evaluation held back by it.
    void quota_changed(std::string_view quota, Index index);

    /// Wakes those who may fit where room has come. After every batch of changes.
    void wake(const RoomOf& room_of);
    /// Evaluations to schedule again.
    std::vector<EvalPtr> take_ready() { return std::exchange(ready_, {}); }
    /// Blocked evaluations replaced by a newer one of their job; the caller commits them as
    /// canceled.
    std::vector<EvalPtr> take_duplicates() { return std::exchange(duplicates_, {}); }

    std::size_t size() const { return by_id_.size(); }

private:
    struct Rank {
        std::int64_t priority;
        Index create_index;
        Uuid id;
        friend bool operator<(const Rank& a, const Rank& b) {
            // Highest priority first.
            return std::tie(b.priority, a.create_index, a.id) <
                   std::tie(a.priority, b.create_index, b.id);
        }
    };
    /// Those who need the same of a node of the same classes: what is said of one holds for all.
    struct KindKey {
        NodeRoom least;
        bool escaped{false};
        /// The classes with their answers, as text.
        std::string classes;
        friend auto operator<=>(const KindKey&, const KindKey&) = default;
    };
    struct Kind {
        Map<bool> eligibility;
        std::set<Rank> waiting;
    };
    struct Waiting {
        EvalPtr eval;
        BlockedNeed need;
        /// Null for those who wait for one node or for a quota.
        const KindKey* kind{nullptr};
    };
    struct NodeState {
        std::string computed_class;
        Index changed;
    };
    /// A woken evaluation and the room that was kept for it.
    struct Woken {
        Uuid node;
        NodeRoom room;
    };

    static Rank rank(const model::Evaluation& eval) {
        return {eval.priority, eval.create_index, eval.id};
    }
    static bool may_help(const KindKey& key, const Kind& kind, std::string_view computed_class);
    bool was_missed(const model::Evaluation& eval) const;
    void remove(std::map<Uuid, Waiting>::iterator at);
    void release(const Uuid& id);
    void came_back(const Uuid& id);
    void wake_for(const Uuid& node, NodeRoom room);

    std::map<Uuid, Waiting> by_id_;
    /// System jobs block for each node on its own.
    std::map<std::pair<JobKey, Uuid>, Uuid> by_job_;
    std::set<std::pair<Uuid, Uuid>> by_node_;
    std::map<KindKey, Kind> kinds_;
    std::map<Uuid, NodeState> nodes_;
    /// The nodes by their last change.
    std::set<std::pair<Index, Uuid>> changes_;
    /// Nodes whose room somebody may not have seen.
    std::set<Uuid> open_;
    std::map<Uuid, Woken> woken_;
    /// What the woken ones of each node may take of it.
    std::map<Uuid, NodeRoom> promised_;
    std::map<std::string, Index, std::less<>> quota_changed_;
    /// Since when; what was released or forgotten otherwise is skipped.
    std::deque<std::pair<Instant, Uuid>> conflicted_;
    std::vector<EvalPtr> ready_;
    std::vector<EvalPtr> duplicates_;
};

}  // namespace nl::server
