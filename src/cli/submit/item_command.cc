#include "cli/submit/item_command.h"

#include "base/shell_quote.h"
#include "base/strings.h"
#include "model/runs/item_row.h"

#include <algorithm>
#include <functional>

namespace nl::cli {
namespace {

/// `inside` is the character that closes the innermost quote or command substitution, or zero.
using MarkReplacement = std::function<std::string(const model::InputMark& mark, char inside)>;

std::string with_marks_in_shell_line(
    std::string_view line, const InputSyntax& syntax, const MarkReplacement& replacement
) {
    // The quotes and command substitutions that are open, by the character that closes each.
    std::string open;
    std::string out;
    for (std::size_t at = 0; at < line.size();) {
        const char inside = open.empty() ? '\0' : open.back();
        if (const auto mark = model::input_mark_at(line, at, syntax.columns, syntax.known)) {
            out += replacement(*mark, inside);
            at += mark->length;
            continue;
        }
        const std::string_view rest = line.substr(at);
        const char c = rest.front();
        std::size_t length = 1;
        if (!open.empty() && c == inside) {
            open.pop_back();
        } else if (inside == '\'') {
            // No other character is special here.
        } else if (c == '\\') {
            length = std::min<std::size_t>(2, rest.size());
        } else if (rest.starts_with("$(")) {
            open += ')';
            length = 2;
        } else if (c == '"' || c == '`' || (c == '\'' && inside != '"')) {
            open += c;
        } else if (c == '(' && inside != '"') {
            open += ')';
        } else if (c == '#' && inside != '"' &&
                   (out.empty() || strings::kWhiteSpace.contains(out.back()))) {
            length = std::min(rest.find('\n'), rest.size());
        }
        out += rest.substr(0, length);
        at += length;
    }
    return out;
}

/// `word` is one word outside any quotes.
std::string word_inside_quotes(const std::string& word, char inside) {
    const bool is_quoted = inside == '\'' || inside == '"';
    return is_quoted ? inside + word + inside : word;
}

bool refers_to_input(const std::string& word, const InputSyntax& syntax) {
    for (std::size_t at = word.find('{'); at != std::string::npos; at = word.find('{', at + 1)) {
        if (model::input_mark_at(word, at, syntax.columns, syntax.known)) {
            return true;
        }
    }
    // The names of all variables begin with this one.
    return word.contains(model::kPlaceholders.front().variable);
}

}  // namespace

std::vector<std::string> with_appended_input(
    std::vector<std::string> command, const InputSyntax& syntax
) {
    if (std::ranges::any_of(command, [&](const std::string& word) {
            return refers_to_input(word, syntax);
        })) {
        return command;
    }
    const bool is_line = command.size() == 1;
    for (std::size_t i = 0; i < std::max<std::size_t>(syntax.columns.size(), 1); ++i) {
        const std::string mark = syntax.columns.empty() ? "{}" : "{" + std::to_string(i + 1) + "}";
        if (is_line) {
            command[0] = std::string(strings::trim_right(command[0])) + " " + mark;
        } else {
            command.push_back(mark);
        }
    }
    return command;
}

std::string with_input_references(std::string_view line, const InputSyntax& syntax) {
    return with_marks_in_shell_line(line, syntax, [](const model::InputMark& mark, char inside) {
        return inside == '"' ? "${" + mark.variable() + "}"
                             : word_inside_quotes("\"$" + mark.variable() + "\"", inside);
    });
}

std::string command_of_item(
    const std::vector<std::string>& command, std::string_view input, const InputSyntax& syntax
) {
    std::vector<std::string> words = with_appended_input(command, syntax);
    if (words.size() > 1) {
        for (std::string& word : words) {
            word = model::with_input_values(word, input, syntax.columns, syntax.known);
        }
        return shell_line_of(words);
    }
    const std::vector<std::string> values = model::split_row(input, syntax.columns.size());
    return with_marks_in_shell_line(
        words.at(0),
        syntax,
        [&](const model::InputMark& mark, char inside) {
            const std::string_view value = mark.value(input, values);
            const std::string word = shell_word(value);
            return word == value ? word : word_inside_quotes(word, inside);
        }
    );
}

std::string shell_line_of(const std::vector<std::string>& command) {
    if (command.size() == 1) {
        return command.front();
    }
    std::string out;
    for (const std::string& word : command) {
        out += out.empty() ? shell_word(word) : " " + shell_word(word);
    }
    return out;
}

}  // namespace nl::cli
