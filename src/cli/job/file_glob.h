#pragma once
// Finds files by the patterns of Nomad's `fileset` function. Within one path component, `*` matches
// any characters, `?` one, and `[a-c]` or `[^a-c]` one of a class. A component that is `**` matches
// any number of directories, `{a,b}` matches either alternative, and `\` escapes a character.

#include "base/error.h"

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

/// Returns one pattern for each combination of alternatives. Errors: InvalidArgument, TooLarge.
Result<std::vector<std::string>> expand_glob_alternatives(std::string_view pattern);

/// Turns the shell's negated classes, such as `[!a]`, into this syntax, where `!` is literal.
std::string from_shell_glob(std::string pattern);

using GlobFilter = std::function<bool(const std::string& path)>;

/// Returns the sorted paths of the files and directories that match. A relative pattern is matched
/// in `directory`, and its results are relative to it. Symlinks are followed, and directories that
/// cannot be read are skipped. So is a directory that a wildcard has matched, if `may_enter` is set
/// and returns false for its path. Errors: InvalidArgument for a malformed pattern, TooLarge.
Result<std::vector<std::string>> glob_paths(
    const std::string& directory, std::string_view pattern, const GlobFilter& may_enter = {}
);

}  // namespace nl::cli
