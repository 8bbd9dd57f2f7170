#pragma once
// Reads the table of `job submit -each-row` (docs/adr/0295-repairing-arrays.md). A file either
// gives the same rows as its clean form, or an error that names the line. Values are never
// converted.

#include "base/error.h"

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

struct TableRow {
    /// The line on which it starts, from 1.
    std::size_t line{};
    std::vector<std::string> values{};
};

struct InputTable {
    /// The file's name, for messages.
    std::string name{};
    TableRow header{};
    /// Each has as many values as the header.
    std::vector<TableRow> rows{};
    std::vector<std::string> warnings{};
};

Result<InputTable> read_input_table(std::string bytes, std::string name);

/// Examines the braces in `words` that name no column. They stay as they are, so it returns only
/// warnings, unless they show that the header was misread.
Result<std::vector<std::string>> check_column_names(
    const InputTable& table, std::span<const std::string> words
);

}  // namespace nl::cli
