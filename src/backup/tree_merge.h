#pragma once
// Moves restored files into a directory that is in use. Another process may change that directory
// at any moment, so no path in it is resolved through a symbolic link. All functions block.

#include "base/error.h"

#include <cstdint>
#include <string>

namespace nl::backup {

struct MergeOptions {
    /// Overwrites files and links. A directory is never deleted, nor does one take a file's place.
    bool replaces{};
    /// Set for a volume, where a restored data directory would become a database's.
    bool is_volume{};
    /// True if a task may have the target's files open.
    bool is_in_use{};
};

struct MergeResult {
    /// These count files and links.
    std::int64_t restored{};
    std::int64_t identical{};
    /// The paths that have something else, and were left alone.
    std::int64_t conflicts{};
    std::string first_conflict{};

    /// Returns a sentence such as "Restored 2 files into PLACE.".
    std::string summary(std::string_view place) const;
    /// Fails, with the way out, if there were conflicts.
    Result<void> check_complete(const MergeOptions& options) const;
};

/// Moves the contents of the private directory `from` into `to`, durably. What it creates keeps its
/// owner and mode, and existing directories keep theirs. Errors: FailedPrecondition, before
/// anything is changed, if a file would become part of a database.
Result<MergeResult> merge_tree(
    const std::string& from, const std::string& to, const MergeOptions& options
);

}  // namespace nl::backup
