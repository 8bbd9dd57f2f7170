#include "base/strings.h"

#include "base/check.h"
#include "base/search.h"

#include <algorithm>

namespace nl::strings {

std::string_view trim_left(std::string_view text, std::string_view set) {
    return text.substr(std::min(text.find_first_not_of(set), text.size()));
}

std::string_view trim_right(std::string_view text, std::string_view set) {
    const std::size_t last = text.find_last_not_of(set);
    return text.substr(0, last == std::string_view::npos ? 0 : last + 1);
}

std::string_view trim(std::string_view text, std::string_view set) {
    return trim_right(trim_left(text, set), set);
}

std::vector<std::string_view> split(
    std::string_view text, std::string_view separator, std::size_t most
) {
    NL_ASSERT(!separator.empty());
    std::vector<std::string_view> out;
    for (std::size_t at = find(text, separator);
         at != std::string_view::npos && out.size() + 1 < most;
         at = find(text, separator)) {
        out.push_back(text.substr(0, at));
        text.remove_prefix(at + separator.size());
    }
    out.push_back(text);
    return out;
}

std::string replace_all(std::string_view text, std::string_view from, std::string_view to) {
    std::string out;
    for (std::size_t at = find(text, from); at != std::string_view::npos && !from.empty();
         at = find(text, from)) {
        out.append(text.substr(0, at)).append(to);
        text.remove_prefix(at + from.size());
    }
    out.append(text);
    return out;
}

std::string clean_path(std::string_view path) {
    const bool rooted = path.starts_with('/');
    std::vector<std::string_view> parts;
    for (const std::string_view part : split(path, "/")) {
        if (part.empty() || part == ".") {
            continue;
        }
        if (part == ".." && !parts.empty() && parts.back() != "..") {
            parts.pop_back();
        } else if (part != ".." || !rooted) {
            parts.push_back(part);
        }
    }
    std::string out = rooted ? "/" : "";
    for (std::size_t i = 0; i < parts.size(); ++i) {
        out.append(i > 0 ? "/" : "").append(parts[i]);
    }
    return out.empty() ? "." : out;
}

std::size_t character_start(std::string_view text, std::size_t at) {
    while (at > 0 && is_continuation(text[at])) {
        --at;
    }
    return at;
}

void append_utf8(std::string& out, std::uint32_t code) {
    if (code < 0x80) {
        out.push_back(static_cast<char>(code));
        return;
    }
    const unsigned more = code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    const unsigned mark = more == 1 ? 0xC0U : more == 2 ? 0xE0U : 0xF0U;
    out.push_back(static_cast<char>(mark | (code >> (6 * more))));
    for (unsigned i = more; i-- > 0;) {
        out.push_back(static_cast<char>(0x80U | ((code >> (6 * i)) & 0x3FU)));
    }
}

}  // namespace nl::strings
