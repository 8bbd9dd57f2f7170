#pragma once
// Carries out the scaling policies of jobs, as a duty of the leader: says which policy is to be
// looked at when, and what follows from what was measured. Whoever owns it measures
// (agent/autoscaling/) and scales through the API's own command, and keeps calling:
//     take_due(...)    looks whose turn it is; each ends in exactly one decide()
//     decide(...)      a look whose readings are complete; an order ends in exactly one ended()
//     next_deadline()  when to call take_due() again
// It keeps nothing that a new leader would miss: cooldowns are those of the state's scaling events.
// What it has scaled itself rests by its own clock as well, which nobody sets.
// Pure; not for two threads.

#include "base/error.h"
#include "base/time.h"
#include "server/autoscaling/autoscaler_look.h"
#include "state/snapshot.h"

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace nl::server {

/// Looks under way at once; the others wait for their turn.
inline constexpr std::size_t kScalingLooksMax = 64;
/// Measurements that took longer are of another time, and nothing follows from them.
inline constexpr Duration kScalingLookAgeMax = minutes(1);
/// However short an interval a policy asks for.
inline constexpr Duration kScalingIntervalMin = seconds(1);

class Autoscaler {
public:
    explicit Autoscaler(AutoscalerOptions options) : options_(std::move(options)) {}

    /// This server leads. Also after the state was replaced.
    void lead(const state::Snapshot& snapshot, Instant now);
    void retire();
    /// Policies came, changed or went.
    void changed(const state::Snapshot& snapshot, Instant now);

    std::vector<ScalingLook> take_due(const state::Snapshot& snapshot, Instant now);
    ScalingReport decide(
        const ScalingLook& look, const state::Snapshot& snapshot, Instant now, WallTime wall
    );
    /// Errors are told by problem() until the policy scales again.
    void ended(const ScalingOrder& order, const Result<void>& result, Instant now);

    /// Instant::max() while there is nothing to do.
    Instant next_deadline() const;
    /// Why the last order was not carried out; "" if it was.
    std::string problem(const std::string& policy_id) const;
    std::size_t policies() const { return policies_.size(); }
    const AutoscalerOptions& options() const { return options_; }

private:
    struct Known {
        Index modify_index;
        std::shared_ptr<const jobspec::ScalingRules> rules;
        Duration interval;
        /// Invariant: in due_ at this time unless a look is under way.
        Instant due;
        bool is_looked_at{false};
        /// Its order is on its way: the state does not show it yet.
        bool is_scaling{false};
        std::string problem;
        /// Its last change in this term, and whether it was for more.
        std::optional<Instant> scaled;
        bool was_up{false};
    };
    void wait(const std::string& id, Known& known, Instant due);

    AutoscalerOptions options_;
    bool leads_{false};
    std::map<std::string, Known> policies_;
    std::set<std::pair<Instant, std::string>> due_;
    std::size_t looks_{0};
};

}  // namespace nl::server
