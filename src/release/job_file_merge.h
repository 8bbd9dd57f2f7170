#pragma once
// Merges a newly generated job file into one that the user has edited. The common ancestor is the
// file as it was generated. Only hashes of its settings are needed, which the file itself records,
// so a fresh checkout can merge too. Settings are matched by their blocks and names, so their order
// and formatting do not matter.

#include "base/error.h"

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace nl::release {

/// Returns a short hash of each setting of a generated file, for MergeBase::hashes.
std::string hash_job_file(std::string_view text);

struct MergeBase {
    std::string hashes{};
    /// Earlier releases recorded only some lines of a Compose project's file. If `hashes` is empty,
    /// these say whether the ancestor had each such line of the two files, by its index.
    std::map<std::size_t, bool> edited_lines{};
    std::map<std::size_t, bool> generated_lines{};
};

struct MergedFile {
    /// Has the user's side of each conflict, and the generation record of the new file.
    std::string text{};
    /// Lines for the user: what the project has changed, and both sides of each conflict.
    std::vector<std::string> changes{};
    std::vector<std::string> conflicts{};
};

/// Errors: InvalidArgument if a file has a syntax error.
Result<MergedFile> merge_job_file(
    std::string_view edited, std::string_view generated, const MergeBase& base
);

}  // namespace nl::release
