#include "base/json_string.h"

#include "base/strings.h"

#include <fmt/format.h>

namespace nl {

void append_json_string(std::string& out, std::string_view text, JsonEscapes escapes) {
    constexpr std::string_view kEscaped = "\"\\\n\r\t\b\f";
    constexpr std::string_view kLetters = "\"\\nrtbf";
    out += '"';
    while (!text.empty()) {
        // Most texts are one plain stretch, which is copied at once.
        std::size_t plain = 0;
        for (const char* at = text.data(); plain < text.size(); ++plain, ++at) {
            const auto c = static_cast<unsigned char>(*at);
            if (c < ' ' || c >= 0x80 || c == '"' || c == '\\' ||
                (escapes.html && (c == '<' || c == '>' || c == '&'))) {
                break;
            }
        }
        out.append(text.data(), plain);
        text.remove_prefix(plain);
        if (text.empty()) {
            break;
        }
        const auto c = static_cast<unsigned char>(text.front());
        const std::size_t length = c < 0x80 ? 1 : strings::utf8_sequence_length(text);
        const std::string_view piece = text.substr(0, length == 0 ? 1 : length);
        text.remove_prefix(piece.size());
        if (length == 0) {
            out += "\\ufffd";
        } else if (escapes.html && (piece == "\u2028" || piece == "\u2029")) {
            out += piece == "\u2028" ? "\\u2028" : "\\u2029";
        } else if (c >= 0x80) {
            out += piece;
        } else if (kEscaped.contains(piece) &&
                   (escapes.short_controls || (c != '\b' && c != '\f'))) {
            out += {'\\', kLetters[kEscaped.find(piece)]};
        } else {
            out += fmt::format("\\u{:04x}", c);
        }
    }
    out += '"';
}

}  // namespace nl
