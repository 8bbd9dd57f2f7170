#include "slurm/file_pattern.h"

#include "base/strings.h"
#include "slurm/values.h"

#include <algorithm>

namespace nl::slurm {

std::vector<PatternPart> parse_file_pattern(std::string_view pattern, const PatternValues& known) {
    constexpr std::string_view kNumberLetters = "AaJjnst";
    constexpr std::string_view kNameLetters = "Nux";
    constexpr std::int64_t kWidthMax = 10;
    // In Slurm, a backslash anywhere turns all replacements off.
    if (pattern.contains('\\')) {
        return {{.text = strings::replace_all(pattern, "\\", "")}};
    }
    std::vector<PatternPart> out;
    while (!pattern.empty()) {
        const std::size_t end = pattern.find_first_not_of("0123456789", 1);
        const char letter = pattern[0] == '%' && end < pattern.size() ? pattern[end] : '\0';
        if (!kNumberLetters.contains(letter) && !kNameLetters.contains(letter)) {
            const std::size_t length = std::min(pattern.find('%', 1), pattern.size());
            out.push_back({.text = std::string(pattern.substr(0, length))});
            pattern.remove_prefix(pattern.starts_with("%%") ? 2 : length);
            continue;
        }
        const std::int64_t given = parse_number(pattern.substr(1, end - 1)).value_or(0);
        const auto width = static_cast<std::size_t>(
            kNumberLetters.contains(letter) ? std::min(given, kWidthMax) : 0
        );
        if (const auto value = known.find(letter); value != known.end()) {
            const std::size_t padding = parse_number(value->second) ? width : 0;
            out.push_back({.text = fmt::format("{:0>{}}", value->second, padding)});
        } else {
            out.push_back({.letter = letter, .width = width});
        }
        pattern.remove_prefix(end + 1);
    }
    return out;
}

std::string expand_file_pattern(std::string_view pattern, const PatternValues& known) {
    std::string out;
    for (const PatternPart& part : parse_file_pattern(pattern, known)) {
        out += part.letter == '\0' ? part.text : fmt::format("%{}", part.letter);
    }
    return out;
}

}  // namespace nl::slurm
