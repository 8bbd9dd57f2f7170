#pragma once
// Reads and writes values as Slurm spells them. Errors leave it to the caller to name the option.

#include "base/error.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::slurm {

inline constexpr std::size_t kArrayItemsMax = 1'000'000;
inline constexpr std::int64_t kArrayIndexMax = 4'000'000;

/// Reads at most 15 decimal digits.
std::optional<std::int64_t> parse_number(std::string_view text);
/// Returns the parts between commas, without empty ones.
std::vector<std::string> split_list(std::string_view text);

/// Returns seconds, rounded up to whole minutes. Zero means no limit.
Result<std::int64_t> parse_time_limit(std::string_view text);
/// As squeue: 5:00, 1:30:00 and 4-04:00:00.
std::string short_duration(std::int64_t seconds);
/// As sacct and scontrol: 00:05:00 and 4-04:00:00.
std::string long_duration(std::int64_t seconds);
/// As sacct shows CPU time: 01:02.345 below an hour, and otherwise as long_duration().
std::string cpu_duration(std::int64_t milliseconds);

/// Returns MiB, rounded up.
Result<std::int64_t> parse_memory(std::string_view text);
/// Uses the largest unit that divides the size.
std::string format_memory(std::int64_t megabytes);

struct ArrayRange {
    /// Ascending, without repetitions.
    std::vector<std::int64_t> indexes{};
    /// How many items may run at once, or 0.
    std::int64_t limit{};

    /// Returns the distance between the indexes if it is constant, and otherwise 1.
    std::int64_t step() const;
};
/// Reads a range such as 0,4-12:2%3.
Result<ArrayRange> parse_array(std::string_view text);
std::string format_array(const ArrayRange& range);

/// A job or an item (12), some items of an array (12_3, 12_[3-5]), or a step (12.batch).
struct JobReference {
    std::int64_t number{};
    std::vector<std::int64_t> indexes{};
    std::string step{};
};
/// Reads references that are separated by commas.
Result<std::vector<JobReference>> parse_job_references(std::string_view text);

struct Dependency {
    enum class Kind : unsigned char { Success, AnyEnd, Failure, Singleton };
    Kind kind{};
    /// 0 for Singleton, which waits for the submitter's earlier jobs of the same name.
    std::int64_t job{};
};
Result<std::vector<Dependency>> parse_dependencies(std::string_view text);

/// Reads a signal's name or number, and returns its name in the form SIGUSR1.
Result<std::string> parse_signal(std::string_view text);

struct WarningSignal {
    std::string name{};
    std::int64_t seconds_before{};
    /// If false, it goes to the processes that srun has started.
    bool is_for_script{};
};
/// Reads [B:]SIGNAL[@SECONDS].
Result<WarningSignal> parse_warning_signal(std::string_view text);

/// Expands a list such as gpu[01-03],login.
Result<std::vector<std::string>> expand_host_list(std::string_view text);

/// Times are seconds since the Unix epoch, and 0 is an unknown time.
struct LocalClock {
    std::int64_t now{};
    /// Returns the local zone's distance from UTC at a time, in seconds.
    std::function<std::int64_t(std::int64_t)> utc_offset{[](std::int64_t) { return 0; }};

    std::string format(std::int64_t time, std::string_view unknown = "Unknown") const;
    /// Reads a time such as now-2hours, noon, 2:30pm, 013127, 01/31-14:30 or 2027-01-31T14:30.
    Result<std::int64_t> parse(std::string_view text) const;
};

}  // namespace nl::slurm
