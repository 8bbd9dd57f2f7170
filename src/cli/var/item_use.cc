#include "cli/var/item_use.h"

#include "expr/capture_adapter.h"

#include <algorithm>

namespace nl::cli {
namespace {

/// Returns true if `text` has the item as a field or as a string.
bool names_any_item(const std::string& text, const std::set<std::string>& items) {
    const std::vector<std::string> fields = expr::all_captures(text, R"(\.(\w+))");
    return std::ranges::any_of(items, [&](const std::string& item) {
        const bool is_word = expr::contains_match(item, R"(\A\w+\z)");
        return std::ranges::count(fields, item) > 0 || text.contains('"' + item + '"') ||
               text.contains('`' + item + '`') || (!is_word && text.contains(item));
    });
}

/// Returns true if a template may use items without naming them.
bool may_read_all_items(Doc file) {
    const std::string text = file["EmbeddedTmpl"].text();
    if (!file["SourcePath"].text().empty()) {
        return true;
    }
    constexpr const char* kWholeVariable =
        R"(\.(Tuples|Keys|Values|ItemsMap|Metadata|Parent)\b|[\s({]\.[\s)|}]|:=\s*\(?nomadVar|(range|index|JSON|YAML)\s+\(?nomadVar|nomadVar[^}]*\|)";
    return text.contains("nomadVar") &&
           (file["LeftDelim"].text_or("{{") != "{{" || expr::contains_match(text, kWholeVariable));
}

}  // namespace

bool may_read_items(Doc job, const std::set<std::string>& items) {
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            const bool has_secrets = !task["Secrets"].list().empty() ||
                                     !group["Secrets"].list().empty() ||
                                     !job["Secrets"].list().empty();
            const auto reads = [&](Doc file) {
                return may_read_all_items(file) ||
                       names_any_item(file["EmbeddedTmpl"].text(), items);
            };
            if (std::ranges::any_of(task["Templates"].list(), reads) ||
                (has_secrets && names_any_item(write_json(task.value(), JsonStyle::Compact), items)
                )) {
                return true;
            }
        }
    }
    return false;
}

std::string missing_item(Doc job, const std::string& path, const std::set<std::string>& present) {
    // The body of a `with`, up to the first action that changes the dot or makes a read optional.
    constexpr const char* kBlock = R"((?s)(nomadVar\s+["`].*?\{\{-?\s*(?:end|with|range|if)\b))";
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            for (const Doc file : task["Templates"].list()) {
                for (const std::string& block :
                     expr::all_captures(file["EmbeddedTmpl"].text(), kBlock)) {
                    const auto items = expr::all_captures(block, R"(\{\{-?\s*\.(\w+))");
                    const auto missing = std::ranges::find_if(items, [&](const std::string& one) {
                        return !present.contains(one);
                    });
                    if (missing != items.end() &&
                        expr::first_capture(block, R"(["`]([^"`]+))") == path) {
                        return *missing;
                    }
                }
            }
        }
    }
    return "";
}

}  // namespace nl::cli
