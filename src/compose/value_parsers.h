#pragma once
// Parsers for values in compose files: command lines, sizes, durations and number ranges.

#include "base/error.h"
#include "base/time.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::compose {

/// Splits a command line into arguments using shell quoting, without expansion. Errors:
/// InvalidArgument (an unclosed quote).
Result<std::vector<std::string>> split_words(std::string_view line);

/// Parses a size such as "64m", "1.5gb" or "1024" into bytes. Returns nullopt if it is invalid.
std::optional<std::int64_t> read_size(std::string_view text);
/// Parses a duration such as "1m30s", "500ms" or "2h". Returns nullopt if it is invalid.
std::optional<Duration> read_duration(std::string_view text);
/// Formats a duration for a job file using the largest units, such as "1m30s" or "2h".
std::string duration_text(Duration duration);
std::optional<std::int64_t> read_number(std::string_view text);
std::optional<double> read_fraction(std::string_view text);

/// An inclusive range, written as "8000-8002" or "80".
struct NumberRange {
    std::int64_t first{};
    std::int64_t last{};
    std::int64_t count() const { return last - first + 1; }
};
std::optional<NumberRange> read_range(std::string_view text);

std::vector<std::string_view> split(std::string_view text, char sign);

}  // namespace nl::compose
