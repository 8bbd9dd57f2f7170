#pragma once
// The help pages of commands and of their groups.

#include "cli/command.h"

#include <string>
#include <string_view>

namespace nl::cli {

/// A text written for "nomad-lite", with the name the program was called by.
std::string called_as(std::string text, std::string_view program);

/// One paragraph, broken at spaces into lines of at most that width.
std::string wrapped(std::string_view text, std::size_t width);

/// What a command does, and then its examples.
std::string description(const Command& command);
/// The help page of one command, as `-help` prints it. `program` is the name it was called by.
std::string command_help(const Command& command, std::string_view program);
/// The list of commands below a path; "" for the top.
std::string group_help(const Registry& registry, std::string_view path, std::string_view program);
/// What a group of commands is for, one line.
std::string group_synopsis(std::string_view path);

}  // namespace nl::cli
