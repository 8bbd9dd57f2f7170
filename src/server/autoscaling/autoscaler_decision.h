#pragma once
// How many allocations a scaling policy asks for, given what was measured: a function of values.
// Each check works out a count by its strategy; where they differ, the one that keeps the most
// capacity wins, as Nomad Autoscaler has it. Whether the time is right to change anything is
// decided elsewhere (server/autoscaling/autoscaler_look.h).

#include "base/time.h"
#include "jobspec/scaling/scaling_rules.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::server {

/// What was measured for one check.
struct ScalingReading {
    /// Oldest first. Empty without a problem: there is nothing to be measured.
    std::vector<double> values{};
    /// Why it could not be measured.
    std::string problem{};
    /// What is missing in the values, as a sentence: they are no reason to run less.
    std::string missing{};
};

/// The group as it stands.
struct ScalingGroup {
    std::int64_t min{0};
    std::int64_t max{0};
    /// What the job asks for.
    std::int64_t count{0};
    /// Allocations that ran when it was measured.
    std::int64_t running{0};
    /// Allocations that did not run yet then, or do not now.
    std::int64_t starting{0};
};

struct CheckFinding {
    enum class State : unsigned char { Judged, OutsideSchedule, NothingMeasured, Failed };
    std::string check{};
    std::string group{};
    State state{State::Judged};
    /// The newest measurement.
    std::optional<double> value{};
    /// -1: less, 0: stay, 1: more. It may ask for more than the policy allows.
    int direction{0};
    /// What it asks for, within the policy's bounds.
    std::int64_t count{0};
    /// Before the bounds.
    std::int64_t unbounded{0};
    /// How it came to that, in one sentence.
    std::string text{};
};

struct ScalingVerdict {
    /// In the order of the policy's checks.
    std::vector<CheckFinding> checks{};
    /// The check that decides; absent if none says anything.
    std::optional<std::size_t> decisive{};
    /// The present count if nothing is to change.
    std::int64_t count{0};
    /// Why nothing is decided: a check failed that must not fail.
    std::string problem{};
};

/// `readings` belong to the checks at the same places.
ScalingVerdict judge_scaling(
    const jobspec::ScalingRules& rules,
    const ScalingGroup& group,
    const std::vector<ScalingReading>& readings,
    WallTime at
);

}  // namespace nl::server
