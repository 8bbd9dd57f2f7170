#pragma once
// How the placeholders of a submitted command become each item's input.

#include "model/runs/placeholders.h"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

/// The placeholders that a command may have.
struct InputSyntax {
    std::span<const model::Placeholder> known{model::kPlaceholders};
    /// Empty unless the inputs are rows.
    std::span<const std::string> columns{};

    /// Without -here, only {} is replaced.
    static InputSyntax isolated() { return {.known = std::span(model::kPlaceholders).first(1)}; }
};

/// Appends the input, or each column of a row, to a command that does not refer to it. A command of
/// one word is a line for the shell.
std::vector<std::string> with_appended_input(
    std::vector<std::string> command, const InputSyntax& syntax
);

/// Replaces each placeholder in a shell line with a reference to the item's variable that stays one
/// word, whatever quotes surround it.
std::string with_input_references(std::string_view line, const InputSyntax& syntax);

/// Returns a line for a shell that does what the item with this input does.
std::string command_of_item(
    const std::vector<std::string>& command, std::string_view input, const InputSyntax& syntax
);

/// Returns the words as a line for a shell. One word is that line already.
std::string shell_line_of(const std::vector<std::string>& command);

}  // namespace nl::cli
