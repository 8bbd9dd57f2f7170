#pragma once
// Writes a text as a JSON string. Pure.

#include <string>
#include <string_view>

namespace nl {

/// Go's encoders differ in these choices, and their output must be reproduced.
struct JsonEscapes {
    /// Also escapes <, > and &, and the separators of lines and paragraphs.
    bool html{};
    /// Writes \b and \f instead of their numbers.
    bool short_controls{};
};

/// Appends `text` quoted and escaped. Bytes that are not UTF-8 become U+FFFD.
void append_json_string(std::string& out, std::string_view text, JsonEscapes escapes = {});

}  // namespace nl
