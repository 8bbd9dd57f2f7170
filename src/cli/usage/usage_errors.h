#pragma once
// The messages for a mistyped command line. Each has at most kUsageErrorLinesMax lines, and names
// the most likely right command instead of printing a help page.

#include "cli/context.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

inline constexpr std::size_t kUsageErrorLinesMax = 8;

/// Returns the message for `rest`, whose first word is not a subcommand of the group `path`. The
/// path is empty at the top level.
std::string unknown_command_message(
    const Registry& registry,
    const Environment& environment,
    const std::string& program,
    const std::string& path,
    const std::vector<std::string>& rest
);

/// Returns the message for a group without a subcommand, if other tools have a command of that
/// name; otherwise "".
std::string bare_group_message(
    const Registry& registry,
    const Environment& environment,
    const std::string& program,
    const std::string& path
);

/// Prints the parser's `error` with advice for the flags among `words`. Returns the exit code.
int report_flag_error(
    const Context& context, const std::vector<std::string>& words, std::string error
);
/// Does the same for an argument that turned out to be an undeclared flag.
int report_unknown_flag(const Context& context, const std::string& word);

bool has_wrong_argument_count(const Context& context);
/// Prints the error for such a count. Returns the exit code.
int report_argument_count(const Context& context);

}  // namespace nl::cli
