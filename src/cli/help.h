#pragma once
// The help pages of commands and of their groups.

#include "cli/command.h"

#include <string>
#include <string_view>

namespace nl::cli {

/// Replaces "nomad-lite" in `text` with the name by which the program was invoked.
std::string with_program_name(std::string text, std::string_view program);

/// Wraps one paragraph at spaces into lines of at most `width` columns.
std::string wrapped(std::string_view text, std::size_t width);

/// Returns a command's help text, followed by its examples.
std::string description(const Command& command);
/// Returns the page that `-help` prints. `program` is the name by which the program was invoked.
std::string command_help(const Command& command, std::string_view program);
/// Returns the list of subcommands of `path`, or of top-level commands if `path` is empty.
std::string group_help(const Registry& registry, std::string_view path, std::string_view program);
/// Returns the everyday commands, on one screen.
std::string short_help(const Registry& registry, std::string_view program);
/// Returns a one-line summary of a command group.
std::string group_synopsis(std::string_view path);

}  // namespace nl::cli
