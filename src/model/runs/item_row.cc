#include "model/runs/item_row.h"

#include "base/strings.h"

#include <algorithm>
#include <charconv>

namespace nl::model {
namespace {

std::optional<std::size_t> column_called(
    std::string_view name, std::span<const std::string> columns
) {
    if (name.empty()) {
        return std::nullopt;
    }
    std::size_t number = 0;
    const char* const last = name.data() + name.size();
    const auto [end, error] = std::from_chars(name.data(), last, number);
    if (error == std::errc{} && end == last && !name.starts_with('0') && number <= columns.size()) {
        return number - 1;
    }
    const auto named = std::ranges::find(columns, name);
    return named == columns.end()
               ? std::nullopt
               : std::optional(static_cast<std::size_t>(named - columns.begin()));
}

}  // namespace

std::string join_row(std::span<const std::string> values) {
    std::string out;
    for (const std::string& value : values) {
        out += &value == values.data() ? "" : ",";
        const bool needs_quotes =
            values.size() > 1 && value.find_first_of(",\"\n") != std::string::npos;
        out += needs_quotes ? "\"" + strings::replace_all(value, "\"", "\"\"") + "\"" : value;
    }
    return out;
}

std::vector<std::string> split_row(std::string_view input, std::size_t count) {
    if (count <= 1) {
        return std::vector<std::string>(count, std::string(input));
    }
    std::vector<std::string> out(1);
    bool is_quoted = false;
    for (std::size_t at = 0; at < input.size(); ++at) {
        if (is_quoted && input.substr(at).starts_with("\"\"")) {
            out.back() += input[++at];
        } else if (input[at] == '"') {
            is_quoted = !is_quoted;
        } else if (input[at] == ',' && !is_quoted) {
            out.emplace_back();
        } else {
            out.back() += input[at];
        }
    }
    out.resize(count);
    return out;
}

std::string InputMark::variable() const {
    return std::string(form->variable) + (column ? "_" + std::to_string(*column + 1) : "");
}

std::string_view InputMark::value(std::string_view input, std::span<const std::string> values)
    const {
    return form->value_for(
        column && *column < values.size() ? std::string_view(values[*column]) : input
    );
}

std::optional<InputMark> input_mark_at(
    std::string_view text,
    std::size_t position,
    std::span<const std::string> columns,
    std::span<const Placeholder> known
) {
    const std::string_view rest = text.substr(position);
    if (const Placeholder* found = leading_placeholder(rest, known)) {
        return InputMark{.length = found->mark.size(), .form = found};
    }
    if (columns.empty() || !rest.starts_with('{') || text.substr(0, position).ends_with('$')) {
        return std::nullopt;
    }
    // Stopping at the next brace of either kind keeps the search linear.
    const std::size_t end = rest.find_first_of("{}", 1);
    if (end == std::string_view::npos || rest[end] != '}') {
        return std::nullopt;
    }
    const std::string_view inside = rest.substr(1, end - 1);
    for (const Placeholder& form : known) {
        const std::string_view suffix = form.mark.substr(1, form.mark.size() - 2);
        if (!inside.ends_with(suffix)) {
            continue;
        }
        if (const auto column =
                column_called(inside.substr(0, inside.size() - suffix.size()), columns)) {
            return InputMark{.length = end + 1, .form = &form, .column = column};
        }
    }
    return std::nullopt;
}

std::string with_input_values(
    std::string_view word,
    std::string_view input,
    std::span<const std::string> columns,
    std::span<const Placeholder> known
) {
    const std::vector<std::string> values = split_row(input, columns.size());
    std::string out;
    for (std::size_t at = 0; at < word.size();) {
        const std::optional<InputMark> mark = input_mark_at(word, at, columns, known);
        out += mark ? mark->value(input, values) : word.substr(at, 1);
        at += mark ? mark->length : 1;
    }
    return out;
}

}  // namespace nl::model
