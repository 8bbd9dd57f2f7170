#pragma once
// Decides whether `job restart` may stop its next batch. Two rules protect the instances that
// serve:
//
// 1. None of a group stops while another has not served since a restart stopped it, in this command
//    or an earlier one. Whatever broke that instance would break them too. As in a deployment, the
//    group's first batch has to serve for min_healthy_time.
// 2. The last one of a group stops only once another serves.

#include "outcome/restart_judge.h"

#include <functional>
#include <optional>
#include <set>
#include <string>

namespace nl::outcome {

struct GateOutcome {
    Outcome outcome{};
    /// The group whose serving instances have to wait or to stay.
    std::string group{};
    /// True for the second rule, which concerns only the last of them.
    bool is_about_last{};
};

class RestartGate {
public:
    /// Reading an allocation's state may cost a request, so the gate asks for as few as it can.
    using ReadState = std::function<InstanceState(const Allocation&)>;

    /// `job` must outlive the gate. Without `awaits_min_healthy_time`, serving once is enough.
    explicit RestartGate(const RestartedJob& job, bool awaits_min_healthy_time = true)
        : job_(job), awaits_min_healthy_time_(awaits_min_healthy_time) {}

    /// Call before each observation. The time for which an instance serves spans several waits.
    void set_time(WallTime now) { now_ = now; }

    /// Returns true if the restart of the allocation interrupts a service.
    bool protects(const Allocation& alloc) const;
    /// Returns true for a running or dead allocation that stands for an instance of such a group.
    bool is_instance(const Allocations& allocs, const Allocation& alloc) const;

    /// Call for each instance before the first batch. `is_unproven` is the result of
    /// awaits_proof_of_restart().
    void add(const Allocation& alloc, InstanceState state, bool is_unproven);
    /// Call after each batch, with its allocations as they were before it.
    void note_restart(const Allocations& batch, const std::set<std::string>& serving_ids);
    /// Call after note_restart() with the node's verdict on a restart in place, for which it has
    /// waited until the checks passed, or until the deadline.
    void note_node_result(const Allocation& alloc, bool has_succeeded);
    /// The user has accepted the failure of this allocation's restart.
    void accept_failure(const Allocation& alloc);

    /// `leaving` has the IDs of the next batch. `elapsed` is the time since the first call for it.
    GateOutcome judge(
        const std::set<std::string>& leaving,
        const Allocations& allocs,
        const ReadState& read_state,
        Duration elapsed
    );
    /// Applies the first rule after the last batch.
    Outcome judge_restarted(
        const Allocations& allocs, const ReadState& read_state, Duration elapsed
    );

private:
    /// From the worst to the best.
    enum class Recovery : unsigned char { Dead, Failed, Pending, Serves };
    struct Instance {
        /// The allocation that it had when the command began.
        std::string first_id{};
        /// It has to serve before another serving instance stops.
        bool is_suspect{};
        /// It has not served since it was seen to be broken.
        bool was_broken{};
        bool is_restarted{};
        /// It has served after this command's restart. A later crash makes it a suspect again.
        bool has_recovered{};
        /// It has to serve for min_healthy_time, and not only once.
        bool is_on_trial{};
        /// Its node has already waited for it in vain.
        bool is_given_up{};
        /// Since when it serves without a break, and its latest start on its node's clock.
        std::optional<WallTime> serving_since{};
        WallTime started_at{};
    };

    /// Returns true if the allocation may fail its checks on purpose.
    bool may_stand_by(const Allocation& alloc, InstanceState state) const;
    /// Returns true if an instance that serves now has done so for long enough.
    bool is_proven(Instance& instance, const Allocation& alloc, Duration elapsed) const;
    Recovery recovery_of(const Allocation& alloc, InstanceState state, Duration elapsed);
    Outcome judge_suspects(
        const std::string& group,
        const std::set<std::string>& leaving,
        const Allocations& allocs,
        const ReadState& read_state,
        Duration elapsed
    );
    Outcome judge_last_instance(
        const Allocation& last,
        const std::set<std::string>& leaving,
        const Allocations& allocs,
        const ReadState& read_state,
        Duration elapsed
    );
    std::string advice_for(Recovery recovery) const;

    const RestartedJob& job_;
    bool awaits_min_healthy_time_;
    WallTime now_;
    /// The groups whose first batch has been restarted.
    std::set<std::string> tried_groups_;
    /// By instance_of().
    Map<Instance> instances_;
    /// The allocations of the last batch before their restart, by instance.
    Map<Allocation> before_restart_;
    /// The allocations as the current wait first saw them, by ID. The earlier crashes of other
    /// batches do not count, because another group's restart may have caused them.
    Map<Allocation> first_seen_;
};

}  // namespace nl::outcome
