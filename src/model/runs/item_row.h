#pragma once
// The inputs of `job submit -each-row`. An input is one row of a table, written as a line of CSV,
// and the task's option `columns` has the names from the table's header.

#include "model/runs/placeholders.h"

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

inline constexpr const char* kColumnsOption = "columns";

/// Returns the input for a row. The only value of a row is its input, without quotes.
std::string join_row(std::span<const std::string> values);
/// Undoes join_row(). For any input, it returns exactly `count` values.
std::vector<std::string> split_row(std::string_view input, std::size_t count);

/// A placeholder in a command: one of kPlaceholders, or one for a column, such as {sample}, {2} or
/// {sample/.}.
struct InputMark {
    std::size_t length{};
    /// Which part of the value it stands for.
    const Placeholder* form{};
    /// From 0. Unset for the whole input.
    std::optional<std::size_t> column{};

    /// Returns the task's variable with the same value, such as NOMAD_EACH_STEM_2.
    std::string variable() const;
    /// `values` is the result of split_row().
    std::string_view value(std::string_view input, std::span<const std::string> values) const;
};

/// Returns the placeholder that starts at `position`. A column's number wins over a name, and
/// ${sample} belongs to the shell.
std::optional<InputMark> input_mark_at(
    std::string_view text,
    std::size_t position,
    std::span<const std::string> columns,
    std::span<const Placeholder> known = kPlaceholders
);

/// Replaces the placeholders in one argument of a command. Values are not searched again.
std::string with_input_values(
    std::string_view word,
    std::string_view input,
    std::span<const std::string> columns,
    std::span<const Placeholder> known = kPlaceholders
);

}  // namespace nl::model
