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

/// `comments` says what a row that begins with # is: "skip", "run", or "" for an error.
Result<InputTable> read_input_table(
    std::string bytes, std::string name, std::string_view comments = ""
);

/// Returns true if the braces from `open` to `close` enclose a name that is a part of a path, as in
/// out/{name}, {name}.txt or > {name}. The programs of awk and sed have braces after a slash too.
bool is_name_in_path(std::string_view word, std::size_t open, std::size_t close);

/// Examines the braces in the command's `words` and in the names of its `outputs` that name no
/// column. In a path they are an error, and so are those that show that the header was misread.
/// Others stay as they are, and it returns warnings about them.
Result<std::vector<std::string>> check_column_names(
    const InputTable& table,
    std::span<const std::string> words,
    std::span<const std::string> outputs = {}
);

}  // namespace nl::cli
