#pragma once
// Text as bytes: what Go's packages strings, unicode/utf8 and path do for the languages that
// follow Go. Views that are returned point into the text that was given.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::strings {

inline constexpr std::string_view kWhiteSpace = " \t\n\v\f\r";

/// Without the bytes of `set` at its beginning, its end, or both.
std::string_view trim_left(std::string_view text, std::string_view set = kWhiteSpace);
std::string_view trim_right(std::string_view text, std::string_view set = kWhiteSpace);
std::string_view trim(std::string_view text, std::string_view set = kWhiteSpace);

/// At least one part and at most `most`, of which the last has the rest. `separator` is not empty.
std::vector<std::string_view> split(
    std::string_view text, std::string_view separator, std::size_t most = SIZE_MAX
);
/// An empty `from` is found nowhere.
std::string replace_all(std::string_view text, std::string_view from, std::string_view to);
/// The shortest path that means the same, as Go's path.Clean; "." for none.
std::string clean_path(std::string_view path);

/// A byte of UTF-8 that is not the first of its character.
constexpr bool is_continuation(char c) {
    return (static_cast<unsigned char>(c) & 0xC0U) == 0x80U;
}
/// Where the character begins that has the byte `at`, which is within the text.
std::size_t character_start(std::string_view text, std::size_t at);
/// Whether `code` is a character is the caller's business.
void append_utf8(std::string& out, std::uint32_t code);

}  // namespace nl::strings
