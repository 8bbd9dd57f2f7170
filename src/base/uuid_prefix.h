#pragma once
// The beginning of an id, as people type it to find an object.

#include <string>
#include <string_view>

namespace nl {

/// As ids are written: hexadecimal digits in lower case, dashes in their places.
inline std::string uuid_text_prefix(std::string_view typed) {
    std::string out;
    for (const char c : typed) {
        if (c == '-') {
            continue;
        }
        if (out.size() == 8 || out.size() == 13 || out.size() == 18 || out.size() == 23) {
            out += '-';
        }
        out += c >= 'A' && c <= 'F' ? static_cast<char>(c - 'A' + 'a') : c;
    }
    return out;
}

}  // namespace nl
