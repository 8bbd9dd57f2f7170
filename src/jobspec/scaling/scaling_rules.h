#pragma once
// What the free-form `policy` block of a scaling policy asks an autoscaler to do: checks, each with
// a measurement and a strategy. Nomad stores the block without a look; here it is read once, for
// the warnings of a registration and for the servers' autoscaler, so that both say the same of it.
// The words are those of Nomad Autoscaler. Pure values.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"
#include "jobspec/scaling/scaling_window.h"
#include "model/job/task.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace nl::jobspec {

/// Checks of one policy.
inline constexpr std::size_t kScalingChecksMax = 32;
/// A query's text in bytes: it travels in a request line.
inline constexpr std::size_t kScalingQueryMax = 8192;
/// No count that a strategy works out is larger; `max` is far below.
inline constexpr std::int64_t kScalingCountMax = 1'000'000'000;

/// The source that needs no other program. Also meant where a check names none.
inline constexpr std::string_view kNomadSource = "nomad-apm";

/// A query of that source.
struct NomadQuery {
    enum class Combine : unsigned char { Average, Least, Most, Sum };
    enum class Measure : unsigned char {
        /// Percent of one processor core.
        Cpu,
        /// Percent of what the group reserves.
        CpuAllocated,
        /// Bytes.
        Memory,
        /// Percent of what the group reserves.
        MemoryAllocated,
        /// Children of a parameterized or periodic job: those that have not begun, those that run,
        /// and both. Either all (Sum), or for each running allocation of the policy's group
        /// (Average).
        JobsWaiting,
        JobsRunning,
        JobsUnfinished,
    };
    Combine combine{};
    Measure measure{};
    /// Whose; "" for the policy's own. The namespace is always the policy's own.
    std::string group;
    std::string job;
    std::string namespace_;

    bool is_of_jobs() const { return measure >= Measure::JobsWaiting; }
};
/// `avg_cpu`, `taskgroup_avg_cpu/GROUP/JOB@NAMESPACE`, `avg_jobs-waiting/JOB`. Errors:
/// InvalidArgument.
Result<NomadQuery> parse_nomad_query(std::string_view text);

/// How much a strategy may change the count at once.
struct ScalingSteps {
    std::optional<std::int64_t> up;
    std::optional<std::int64_t> down;
};
/// The count grows with measurement / target.
struct TargetValueStrategy {
    double target{};
    /// A ratio so near to 1 changes nothing.
    double threshold{0.01};
    ScalingSteps steps;
};
/// A change of the count while enough measurements are in [lower, upper).
struct ThresholdStrategy {
    enum class Change : unsigned char { Delta, Percentage, Value };
    std::optional<double> lower;
    std::optional<double> upper;
    Change change{};
    double amount{};
    /// Measurements that must be within the bounds; absent: five, or the one that there is.
    std::optional<std::int64_t> points;
};
struct FixedValueStrategy {
    std::int64_t value{};
};
/// The measurement is the count.
struct PassThroughStrategy {
    ScalingSteps steps;
};
using ScalingStrategy =
    std::variant<TargetValueStrategy, ThresholdStrategy, FixedValueStrategy, PassThroughStrategy>;

struct ScalingCheck {
    std::string name;
    /// Checks of one group speak with one voice; "" is a group of its own kind.
    std::string group;
    std::string source{kNomadSource};
    std::string query;
    /// Only with `source` = kNomadSource.
    NomadQuery nomad;
    /// Zero: only the newest measurement.
    Duration window = minutes(1);
    Duration offset;
    /// Nothing happens if the check cannot be made. Absent: as the policy says.
    std::optional<bool> fails_all;
    std::optional<ScalingWindow> schedule;
    ScalingStrategy strategy;

    /// A fixed value needs no measurement.
    bool measures() const { return !std::holds_alternative<FixedValueStrategy>(strategy); }
};

struct ScalingRules {
    /// Absent: as the servers' configuration says.
    std::optional<Duration> cooldown;
    /// Absent: as `cooldown`.
    std::optional<Duration> cooldown_on_scale_up;
    std::optional<Duration> evaluation_interval;
    bool fails_all{false};
    std::optional<ScalingWindow> schedule;
    std::vector<ScalingCheck> checks;
    /// The target asks for `dry-run`: what would be done is recorded and not done.
    bool dry_run{false};

    /// Why the policy is not carried out: one sentence each, empty if it is.
    std::vector<std::string> problems;
    /// Those of them that any autoscaler would have, and not only the servers' own.
    std::vector<std::string> mistakes;
    /// What is passed over.
    std::vector<std::string> remarks;
};

/// Never fails: what cannot be read is a problem in the answer. `zones` may be null: then only UTC
/// is known.
ScalingRules read_scaling_rules(const model::ScalingPolicy& policy, const expr::ZoneSource* zones);

/// Adds a problem for each check whose source is neither kNomadSource nor one of `known`.
void check_scaling_sources(ScalingRules& rules, const std::vector<std::string>& known);

/// Whether anybody who scales by policies would look at it: it has checks.
bool has_scaling_checks(const model::ScalingPolicy& policy);

/// Blocks with a label as HCL and JSON give them: `[{"a": [{...}]}, {"b": {...}}]` or
/// `{"a": {...}}`. Points into `value`, which may be null.
struct LabelledBlock {
    std::string_view label;
    /// Null: what stands there is no block.
    const ValueMap* content;
};
std::vector<LabelledBlock> labelled_blocks(const Value* value);
/// A block without a label; null if there is none, or several.
const ValueMap* plain_block(const Value* value);

}  // namespace nl::jobspec
