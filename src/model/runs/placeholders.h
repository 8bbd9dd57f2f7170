#pragma once
// The placeholders for an item's input, which have the same meanings as in GNU parallel.

#include <algorithm>
#include <array>
#include <span>
#include <string_view>

namespace nl::model {

struct Placeholder {
    std::string_view mark;
    /// The task's variable with the same value.
    std::string_view variable;

    /// A slash in the mark removes the directory, and a dot the extension.
    constexpr std::string_view value_for(std::string_view input) const {
        const std::size_t last = input.find_last_of("./");
        if (mark.contains('.') && last != std::string_view::npos && input[last] == '.') {
            input = input.substr(0, last);
        }
        return mark.contains('/') ? input.substr(input.rfind('/') + 1) : input;
    }
};

/// Only the first one is replaced without `-here`.
inline constexpr std::array<Placeholder, 4> kPlaceholders{{
    {"{}", "NOMAD_EACH"},
    {"{.}", "NOMAD_EACH_ROOT"},
    {"{/}", "NOMAD_EACH_NAME"},
    {"{/.}", "NOMAD_EACH_STEM"},
}};

/// Returns the placeholder with which `text` starts, or null.
inline const Placeholder* leading_placeholder(
    std::string_view text, std::span<const Placeholder> known = kPlaceholders
) {
    const auto found =
        std::ranges::find_if(known, [&](const auto& one) { return text.starts_with(one.mark); });
    return found == known.end() ? nullptr : &*found;
}

}  // namespace nl::model
