#pragma once
// Quotes text for a POSIX shell.

#include "base/strings.h"

#include <algorithm>
#include <string>
#include <string_view>

namespace nl {

/// Returns the text in single quotes, so that a shell reads it as one unchanged word.
inline std::string shell_quote(std::string_view text) {
    return "'" + strings::replace_all(text, "'", R"('\'')") + "'";
}

/// As shell_quote, but leaves a word that needs no quotes as it is.
inline std::string shell_word(std::string_view word) {
    constexpr std::string_view kPlain = "-_=./:,@%+";
    const bool is_plain = !word.empty() && std::ranges::all_of(word, [&](char c) {
        return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
               kPlain.contains(c);
    });
    return is_plain ? std::string(word) : shell_quote(word);
}

}  // namespace nl
