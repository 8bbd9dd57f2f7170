#pragma once
// One look at a scaling policy: first what has to be measured for it, then, with the measurements,
// what is to be done and why nothing is. All of it comes from the state, cooldowns too (the job's
// scaling events have them): a new leader goes on where the last one was. Pure; nothing is kept.

#include "base/time.h"
#include "base/uuid.h"
#include "jobspec/scaling/scaling_rules.h"
#include "model/job/task.h"
#include "server/autoscaling/autoscaler_decision.h"
#include "state/snapshot.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::server {

struct AutoscalerOptions {
    /// Policies are carried out.
    bool enabled{false};
    /// What would be done is recorded as an event of the job, and not done.
    bool dry_run{false};
    /// For policies that name none.
    Duration cooldown = minutes(5);
    Duration interval = seconds(10);
    /// Names of sources beside jobspec::kNomadSource.
    std::vector<std::string> sources;
    /// For schedules; null knows UTC only.
    std::shared_ptr<const expr::ZoneSource> zones;
};

/// While another autoscaler has scaled the group within this time, this one stands back.
inline constexpr Duration kOtherAutoscalerWait = minutes(15);
/// Marks the events of this autoscaler; others write kPolicyMeta alone.
inline constexpr std::string_view kOwnMeta = "nomad_lite.autoscaler";
inline constexpr std::string_view kPolicyMeta = "nomad_policy_id";

/// An allocation whose use is to be measured.
struct MeasuredAlloc {
    Uuid alloc;
    Uuid node;
    /// Of one core of its node; 0 if that is not known.
    double core_mhz{};
    double reserved_mhz{};
    double reserved_bytes{};
};
/// What an allocation uses. Absent where it could not be told.
struct AllocUse {
    double mhz{};
    double bytes{};
};
/// A check that asks another program.
struct ScalingQuery {
    std::size_t check{};
    std::string source;
    std::string query;
    Duration window;
    Duration offset;
};

struct ScalingLook {
    /// When its measurements began.
    Instant begun;
    model::ScalingPolicy policy;
    std::shared_ptr<const jobspec::ScalingRules> rules;
    /// Of the job, and the group's allocations that run: what is measured is about these.
    Index job_modify_index;
    std::int64_t running{};
    /// Those that may have begun to take their part in the load, and not said so yet.
    std::int64_t starting{};
    /// By check. The state has told some of them already.
    std::vector<ScalingReading> readings;
    /// By check: whose use the check combines.
    std::vector<std::vector<MeasuredAlloc>> allocs;
    std::vector<ScalingQuery> queries;

    std::string target(std::string_view key) const;
    /// Each allocation once, by node.
    std::map<Uuid, std::vector<Uuid>> allocs_by_node() const;
    /// What the nodes told: completes the readings of the checks that ask for it.
    void add_use(const std::map<Uuid, AllocUse>& use);
};

/// Rules with what this server's configuration has to say of them.
std::shared_ptr<const jobspec::ScalingRules> rules_for(
    const model::ScalingPolicy& policy, const AutoscalerOptions& options
);
ScalingLook look_at(
    const state::Snapshot& snapshot,
    const model::ScalingPolicy& policy,
    std::shared_ptr<const jobspec::ScalingRules> rules
);

/// How long the count rests after a change, which was for more or for less.
Duration cooldown_after(
    bool was_up, const jobspec::ScalingRules& rules, const AutoscalerOptions& options
);

/// A change of a group's count, or with `is_dry` the record of one.
struct ScalingOrder {
    std::string policy_id;
    std::string namespace_;
    std::string job_id;
    std::string group;
    /// Of the job that was looked at: a newer one is left alone.
    Index job_modify_index;
    std::int64_t before{};
    std::int64_t count{};
    bool is_dry{false};
    std::string message;
    ValueMap meta;
};

struct ScalingReport {
    ScalingGroup group;
    ScalingVerdict verdict;
    /// What speaks for the count, in one sentence.
    std::string reason;
    /// Why nothing happens now, though it would; "" if it does, or if nothing is to be done.
    std::string held;
    /// When what holds it back is over, if the calendar tells.
    std::optional<WallTime> until;
    std::optional<ScalingOrder> order;
};

/// What follows from a look whose readings are complete. The policy may have changed since.
ScalingReport conclude(
    const ScalingLook& look,
    const state::Snapshot& snapshot,
    const AutoscalerOptions& options,
    WallTime wall
);

}  // namespace nl::server
