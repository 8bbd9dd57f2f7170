#include "model/runs/item_template.h"

#include "base/strings.h"
#include "model/runs/item_row.h"

#include <charconv>
#include <optional>
#include <vector>

namespace nl::model {
namespace {

constexpr std::size_t kTemplateWidthMax = 20;
/// The longest placeholder is shorter, which keeps the search for its end linear.
constexpr std::size_t kTemplateMarkMax = 16;

/// `mark` is the text between the braces.
std::optional<std::string> value_of_template_mark(std::string_view mark, const ItemFacts& facts) {
    const std::string_view name = mark.substr(0, mark.find(':'));
    std::size_t width = 0;
    if (name.size() < mark.size()) {
        const char* const last = mark.data() + mark.size();
        const auto [end, error] = std::from_chars(mark.data() + name.size() + 1, last, width);
        if (error != std::errc{} || end != last || width > kTemplateWidthMax) {
            return std::nullopt;
        }
    }
    std::string value;
    if (name.empty()) {
        value = facts.input;
    } else if (name == "node") {
        value = facts.node;
    } else if (name == "job" || name == "item") {
        value = std::to_string(name == "job" ? facts.job_number : facts.item_number);
    } else if (name == "restarts") {
        value = facts.restarts > 0 ? std::to_string(facts.restarts) : "";
    } else {
        return std::nullopt;
    }
    return value.insert(0, width - std::min(width, value.size()), '0');
}

}  // namespace

std::string literal_template(std::string_view text) {
    return strings::replace_all(text, "{", "{{");
}

std::string input_template(std::string_view text, std::span<const std::string> columns) {
    std::string out;
    for (std::size_t at = 0; at < text.size();) {
        const std::optional<InputMark> mark = input_mark_at(text, at, columns);
        if (!mark) {
            out += literal_template(text.substr(at++, 1));
            continue;
        }
        out += mark->column ? "{" + std::to_string(*mark->column + 1) : "{";
        out += mark->form->mark.substr(1);
        at += mark->length;
    }
    return out;
}

std::string expand_template(std::string_view text, const ItemFacts& facts) {
    const std::vector<std::string> values = split_row(facts.input, facts.columns);
    const std::vector<std::string> unnamed(facts.columns);
    std::string out;
    while (!text.empty()) {
        const std::size_t end = text.starts_with('{') ? text.substr(0, kTemplateMarkMax).find('}')
                                                      : std::string_view::npos;
        std::optional<std::string> value;
        if (const auto mark = input_mark_at(text.substr(0, kTemplateMarkMax), 0, unnamed)) {
            value = mark->value(facts.input, values);
        } else if (end != std::string_view::npos) {
            value = value_of_template_mark(text.substr(1, end - 1), facts);
        }
        out += value.value_or(std::string(text.substr(0, 1)));
        text.remove_prefix(value ? end + 1 : text.starts_with("{{") ? 2 : 1);
    }
    return out;
}

}  // namespace nl::model
