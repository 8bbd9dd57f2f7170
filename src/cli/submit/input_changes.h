#pragma once
// Compares the inputs that an array has with those that its source has now. An input is identified
// by its text, and one that is listed several times counts that often.

#include "base/error.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace nl::cli {

struct InputChanges {
    /// The list with which the array goes on.
    std::vector<std::string> inputs{};
    /// For each of these, its index in the old list, or nothing if it is new.
    std::vector<std::optional<std::size_t>> origins{};
    /// The indexes in the old list of the inputs that are gone.
    std::vector<std::size_t> removed{};

    std::size_t added() const;
    bool is_empty() const { return removed.empty() && added() == 0; }
};

/// Any script may name its files after the index of its item, so as many inputs as possible stay
/// where they are. `last_indexes` may say for each of `current` where it ran before a shorter list
/// moved it, or -1. It then returns there, so that no other input overwrites its files.
InputChanges compare_inputs(
    const std::vector<std::string>& old,
    const std::vector<std::string>& current,
    std::span<const std::int64_t> last_indexes = {}
);

/// Returns the rows of a table with the columns `have` as rows with the columns `wanted`, which are
/// found by their names.
Result<std::vector<std::string>> with_columns(
    const std::vector<std::string>& rows,
    const std::vector<std::string>& have,
    const std::vector<std::string>& wanted
);

}  // namespace nl::cli
