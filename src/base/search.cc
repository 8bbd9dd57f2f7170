#include "base/search.h"

#include <cstring>

namespace nl::strings {

std::size_t find(std::string_view text, std::string_view part, std::size_t from) {
    constexpr std::size_t kShortPart = 8;
    if (part.size() <= kShortPart || from >= text.size()) {
        return text.find(part, from);
    }
    const void* found = ::memmem(text.data() + from, text.size() - from, part.data(), part.size());
    return found == nullptr
               ? std::string_view::npos
               : static_cast<std::size_t>(static_cast<const char*>(found) - text.data());
}

std::size_t count(std::string_view text, std::string_view part) {
    if (part.empty()) {
        return text.size();
    }
    std::size_t out = 0;
    for (std::size_t at = find(text, part); at != std::string_view::npos;
         at = find(text, part, at + part.size())) {
        ++out;
    }
    return out;
}

}  // namespace nl::strings
