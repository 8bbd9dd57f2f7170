#pragma once
// The words in which the http driver tells a task's events what was answered, and the status read
// back from them: the batch queue's clients get it as a number.

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace nl::client {

inline constexpr std::string_view kHttpAnswered = "answered with status ";

inline std::string http_answer_words(std::int64_t status, std::int64_t requests) {
    return std::string(kHttpAnswered) + std::to_string(status) +
           (requests == 1 ? "" : ", request " + std::to_string(requests));
}

/// nullopt for any other text.
inline std::optional<std::int32_t> http_answer_status(std::string_view words) {
    if (!words.starts_with(kHttpAnswered)) {
        return std::nullopt;
    }
    words.remove_prefix(kHttpAnswered.size());
    std::int32_t status = 0;
    const auto [end, error] = std::from_chars(words.data(), words.data() + words.size(), status);
    return error == std::errc{} ? std::optional(status) : std::nullopt;
}

}  // namespace nl::client
