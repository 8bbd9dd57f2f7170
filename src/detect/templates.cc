#include "detect/templates.h"

#include "base/strings.h"

namespace nl::detect {

std::string fill_placeholders(std::string_view text, const StringMap& values) {
    std::string out;
    for (const std::string_view line : strings::split(strings::trim_right(text), "\n")) {
        const auto parts = strings::split(line, "@");
        std::string filled(parts.front());
        for (std::size_t i = 1; i < parts.size(); ++i) {
            const auto value = i + 1 < parts.size() ? values.find(parts[i]) : values.end();
            if (value == values.end()) {
                filled += '@';
            } else {
                filled += strings::trim_right(value->second, "\n");
                ++i;
            }
            filled += parts[i];
        }
        if (line.empty() || !strings::trim(filled).empty()) {
            out += filled + "\n";
        }
    }
    return out;
}

}  // namespace nl::detect
