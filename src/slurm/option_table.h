#pragma once
// Every option of Slurm 22.05's commands, and what becomes of it here. The parser, the help and the
// manual's table all read this list.

#include <string_view>
#include <vector>

namespace nl::slurm {

enum class Support : unsigned char {
    /// It has its effect. Some of its values may be refused.
    Applied,
    /// It names something that another site has, and costs a warning.
    Ignored,
    /// It cannot change what a job computes, or which rows a command prints.
    Accepted,
    Refused,
};

struct OptionSpec {
    /// 0 if it has no short form.
    char letter{};
    std::string_view name{};
    /// Another long name, or `name` again.
    std::string_view alias{};
    /// = if it needs a value, + if its values also accumulate, ? if it may have one, or 0.
    char value{};
    Support support{};
    /// True if an abbreviation that also fits another option means that one.
    bool yields{};

    bool needs_value() const { return value == '=' || value == '+'; }
};

/// Returns the options in the order of their names. `command` must be in kCommands.
std::vector<OptionSpec> option_specs(std::string_view command);

}  // namespace nl::slurm
