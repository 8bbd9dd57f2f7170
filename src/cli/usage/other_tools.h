#pragma once
// The table that maps the commands and flags of Compose, Docker, Kamal, Fly, kubectl, GNU parallel,
// pueue and Slurm to ours. It only provides advice: none of these words is an alias.

#include <span>
#include <string_view>

namespace nl::cli {

struct OtherToolWord {
    /// The paths of our commands to which the words were given, separated by "|". It is empty for
    /// words that were typed as a command, and "*" for any command.
    std::string_view commands;
    /// Commands, or flags without their dashes, separated by "|". kWrongArguments stands for a
    /// wrong number of arguments.
    std::string_view words;
    /// At most four lines. {job} becomes the directory's job. {service}, {id}, {count} and
    /// {command} become the words that followed the command, where that is unambiguous.
    std::string_view advice;
};

inline constexpr std::string_view kWrongArguments = "ARGUMENTS";

/// The first matching row counts.
std::span<const OtherToolWord> other_tool_words();

/// Returns the advice, or "". `command` is empty if `word` was typed as a command.
std::string_view advice_for_word(std::string_view command, std::string_view word);

/// Returns true for a word such as "compose" or "app", which only leads to the actual command.
bool is_command_prefix(std::string_view word);

/// Returns the verbs that mean the same as `verb` in a subcommand, separated by "|"; or "".
std::string_view synonyms_of_verb(std::string_view verb);

}  // namespace nl::cli
