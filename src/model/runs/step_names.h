#pragma once
// Under which names a step of a workflow finds what earlier steps gave.

#include <string>
#include <string_view>

namespace nl::model {

/// Where the environment variables of values begin: NOMAD_FROM_STEP_NAME.
inline constexpr std::string_view kFromVariable = "NOMAD_FROM_";

/// As a shell can read it.
inline std::string variable_name(std::string_view text) {
    std::string out(text);
    for (char& c : out) {
        const bool fits =
            (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        c = fits ? c : '_';
    }
    return out;
}

}  // namespace nl::model
