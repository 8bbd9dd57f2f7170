#pragma once
// Finds files by the patterns of Nomad's `fileset` function. Within one path component, `*` matches
// any characters, `?` one, and `[a-c]` or `[^a-c]` one of a class. A component that is `**` matches
// any number of directories, `{a,b}` matches either alternative, and `\` escapes a character.

#include "base/error.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

/// Returns one pattern for each combination of alternatives. Errors: InvalidArgument, TooLarge.
Result<std::vector<std::string>> expand_glob_alternatives(std::string_view pattern);

/// Returns the sorted paths of the files and directories that match. A relative pattern is matched
/// in `directory`, and its results are relative to it. Symlinks are followed, and directories that
/// cannot be read are skipped. Errors: InvalidArgument for a malformed pattern, TooLarge.
Result<std::vector<std::string>> glob_paths(const std::string& directory, std::string_view pattern);

}  // namespace nl::cli
