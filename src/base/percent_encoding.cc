#include "base/percent_encoding.h"

#include <algorithm>
#include <charconv>

namespace nl {
namespace {

template <class Predicate>
std::string escape_matching_bytes(std::string_view text, Predicate needs_escape) {
    std::string out;
    out.reserve(text.size());
    for (const char c : text) {
        if (needs_escape(c)) {
            constexpr std::string_view kDigits = "0123456789ABCDEF";
            const auto byte = static_cast<unsigned char>(c);
            out += '%';
            out += kDigits[byte / 16U];
            out += kDigits[byte % 16U];
        } else {
            out += c;
        }
    }
    return out;
}

}  // namespace

bool is_url_unreserved(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '.' || c == '_' || c == '~';
}

std::string percent_encode(std::string_view text, std::string_view keep) {
    return escape_matching_bytes(text, [keep](char c) {
        return !is_url_unreserved(c) && !keep.contains(c);
    });
}

std::string percent_encode_if(std::string_view text, bool (*needs_escape)(char)) {
    return escape_matching_bytes(text, needs_escape);
}

std::string percent_encode_form(std::string_view text) {
    std::string out = percent_encode(text, " ");
    std::ranges::replace(out, ' ', '+');
    return out;
}

std::optional<char> leading_percent_escape(std::string_view text) {
    unsigned byte = 0;
    if (text.size() < 3 || text[0] != '%' ||
        std::from_chars(text.data() + 1, text.data() + 3, byte, 16).ptr != text.data() + 3) {
        return std::nullopt;
    }
    return static_cast<char>(byte);
}

Result<std::string> percent_decode(std::string_view text, PlusSign plus) {
    for (std::size_t i = text.find('%'); i != std::string_view::npos; i = text.find('%', i + 1)) {
        if (!leading_percent_escape(text.substr(i))) {
            return fail(ErrorCode::InvalidArgument, "invalid URL escape \"{}\"", text.substr(i, 3));
        }
    }
    return percent_decode_lenient(text, plus);
}

std::string percent_decode_lenient(std::string_view text, PlusSign plus) {
    std::string out;
    out.reserve(text.size());
    while (!text.empty()) {
        const auto byte = leading_percent_escape(text);
        out += byte.value_or(text[0] == '+' && plus == PlusSign::Space ? ' ' : text[0]);
        text.remove_prefix(byte ? 3 : 1);
    }
    return out;
}

}  // namespace nl
