#pragma once
// One check of one restart (restarts.h): what it knows and what it asks for. It follows the steps
// that have begun (restart_steps.cc), and then decides about the next batch (restart_batches.cc).

#include "base/error.h"
#include "base/time.h"
#include "model/allocation/evaluation.h"
#include "server/nodes/node_streams.h"
#include "server/updates/restart_instances.h"
#include "state/commands/alloc.h"
#include "state/commands/replacement.h"
#include "state/snapshot.h"

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::server {

/// The evaluation that follows a failure or a stop exists within this time, and so does a status.
inline constexpr Duration kRestartSettles = seconds(3);
/// How much longer than a deployment's deadline a restart waits for what another part of the
/// cluster limits, such as a node's own restart or the search for a node.
inline constexpr Duration kRestartStallGrace = minutes(5);

/// What the leader remembers of an allocation. A new leader starts the times again.
struct RestartWatch {
    /// When the current wait began.
    Instant since;
    /// Since when it serves without a break, and the start of the run that does.
    std::optional<Instant> serving_since{};
    WallTime last_start{};
    /// The requests that were made for its step, by task or else as "".
    std::set<std::string> requested{};
    /// False if its node may have got a request whose result is unknown.
    bool knows_requests{};
    bool is_calling{};
    /// The node was connected when the last call began.
    bool was_connected{};
    /// When the last call ended, or the scheduler was last busy with the job.
    Instant active_at{};
    Result<void> result{};
};

struct RestartMemory {
    std::map<Uuid, RestartWatch> watches{};
    /// Since when no step has held up the next batch, and since when nothing could go on.
    std::optional<Instant> idle_since{};
    std::optional<Instant> stuck_since{};
};

class RestartRound {
public:
    struct Input {
        const state::Snapshot& snapshot;
        const model::Job& job;
        /// The nodes that are ready but not connected.
        const std::set<Uuid>& missing_nodes;
        /// The allocations that any restart is stopping.
        const std::set<Uuid>& stopping;
        Instant now;
        WallTime wall;
    };
    struct Output {
        state::commands::AllocDesiredTransition transitions{};
        state::commands::ReplacementsEnd ends{};
        bool needs_evaluation{};
        /// Without their numbers.
        std::vector<CallOpen> calls{};
        /// When a time runs out that is shorter than the poll interval.
        Instant due{Instant::max()};
    };

    /// `restart` has a record, and run() changes it.
    RestartRound(const Input& in, model::Evaluation& restart, RestartMemory& memory);
    Output run();

private:
    /// From the worst to the best.
    enum class Health : unsigned char { Failed, Pending, Proven };
    struct Instance;
    struct Group;
    /// Why something cannot go on. An empty reason means that it can.
    struct Obstacle {
        std::string reason{};
        bool is_final{};
    };

    RestartWatch& watch_of(const Uuid& alloc);
    bool is_unreachable(const state::AllocView& alloc) const;
    bool is_scheduling(const state::AllocView& alloc) const;
    bool is_rolling() const { return record_.options.method == model::RestartMethod::Rolling; }
    bool has_stayed_healthy(const state::AllocView& alloc, bool is_successor);
    void wait_for(const std::string& what);

    void follow(model::RestartStep& step);
    void restart_in_place(model::RestartStep& step, const state::AllocView& alloc);
    void replace(model::RestartStep& step, const state::AllocView& old);
    void request_replacement(const state::AllocView& old);
    void judge(model::RestartStep& step, const state::AllocView& alloc);

    std::vector<Instance> read_instances();
    Map<Group> read_groups(const std::vector<Instance>& instances) const;
    Obstacle obstacle_of(const Instance& instance, const Map<Group>& groups) const;
    Obstacle disruption_limit(const Instance& instance, const Group& group) const;
    std::vector<const Instance*> next_batch(
        const std::vector<Instance>& instances, Map<Group>& groups, StringMap& refusals
    );
    void begin_batch(const std::vector<const Instance*>& batch);
    void decide();
    void finish(const Map<Group>& groups, const StringMap& refusals);
    void end(std::vector<std::string> problems);

    const Input& in_;
    model::Evaluation& restart_;
    model::RestartRecord& record_;
    RestartMemory& memory_;
    InstanceHistories histories_;
    /// The first thing that the restart waits for, as a sentence.
    std::string waiting_;
    Output out_;
};

/// Returns the status description of a restart that waits for nothing in particular.
std::string describe_restart(const model::RestartRecord& record);
/// Returns the number of allocations that the restart has selected.
std::int64_t restart_total(const model::Evaluation& restart);
/// Returns true if the restart covers the allocation's group and one of its tasks.
bool is_selected(const model::Evaluation& restart, const state::AllocView& alloc);
/// Returns true if the restart has to give this allocation of InstanceHistories::current() a step.
bool needs_step(
    const model::Evaluation& restart, const model::Job& job, const state::AllocView& alloc
);
/// Names the selected groups that have a dead instance, with advice, or returns "".
std::string describe_dead_instances(
    const model::Evaluation& restart, const InstanceHistories& histories
);

inline std::string restart_display_id(const Uuid& id) {
    return id.str().substr(0, id.str().find('-'));
}

}  // namespace nl::server
