#include "compose/value_parsers.h"

#include "base/letters.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

namespace nl::compose {
namespace {

constexpr std::string_view kBlank = " \t\r\n";

/// Consumes a decimal number from the start of `text`.
std::optional<double> take_fraction(std::string_view& text) {
    double value = 0;
    const char* end = text.data() + text.size();
    const auto [at, error] = std::from_chars(text.data(), end, value, std::chars_format::fixed);
    if (error != std::errc{} || !std::isfinite(value) || value < 0) {
        return std::nullopt;
    }
    text.remove_prefix(static_cast<std::size_t>(at - text.data()));
    return value;
}

}  // namespace

Result<std::vector<std::string>> split_words(std::string_view line) {
    std::vector<std::string> out;
    std::string word;
    bool in_word = false;
    char quote = '\0';
    for (std::size_t i = 0; i < line.size(); ++i) {
        const char c = line[i];
        if (c == '\\' && quote != '\'' && i + 1 < line.size()) {
            const char next = line[++i];
            // In double quotes, a backslash escapes only these characters. An escaped newline is
            // dropped.
            const bool kept =
                quote == '"' && next != '"' && next != '\\' && next != '$' && next != '`';
            if (next != '\n') {
                word += kept ? std::string{c, next} : std::string(1, next);
                in_word = true;
            }
        } else if (quote != '\0') {
            if (c == quote) {
                quote = '\0';
            } else {
                word += c;
            }
        } else if (c == '"' || c == '\'') {
            quote = c;
            in_word = true;
        } else if (kBlank.contains(c)) {
            if (in_word) {
                out.push_back(std::exchange(word, {}));
            }
            in_word = false;
        } else {
            word += c;
            in_word = true;
        }
    }
    if (quote != '\0') {
        return fail(ErrorCode::InvalidArgument, "the command has an unclosed quote ({})", quote);
    }
    if (in_word) {
        out.push_back(std::move(word));
    }
    return out;
}

std::optional<std::int64_t> read_size(std::string_view text) {
    const auto number = take_fraction(text);
    if (!number) {
        return std::nullopt;
    }
    while (text.starts_with(' ')) {
        text.remove_prefix(1);
    }
    const std::string unit = lower_case(text);
    constexpr std::string_view kPowers = "bkmgt";
    const std::size_t power = unit.empty() ? 0 : kPowers.find(unit.front());
    const std::string_view rest = unit.empty() ? "" : std::string_view(unit).substr(1);
    if (power == std::string_view::npos || (!rest.empty() && rest != "b" && rest != "ib")) {
        return std::nullopt;
    }
    const double bytes = *number * std::pow(1024.0, static_cast<double>(power));
    constexpr double kMost = 1e18;
    return bytes > kMost ? std::nullopt : std::optional(static_cast<std::int64_t>(bytes));
}

std::optional<Duration> read_duration(std::string_view text) {
    struct Unit {
        std::string_view name;
        double nanoseconds;
    };
    // "ms" before "m".
    constexpr std::array<Unit, 8> kUnits{{
        {"us", 1e3},
        {"ms", 1e6},
        {"ns", 1},
        {"s", 1e9},
        {"m", 60e9},
        {"h", 3600e9},
        {"d", 86'400e9},
        {"w", 604'800e9},
    }};
    if (text.empty()) {
        return std::nullopt;
    }
    double sum = 0;
    while (!text.empty()) {
        const auto number = take_fraction(text);
        const auto unit = std::ranges::find_if(kUnits, [&](const Unit& one) {
            return text.starts_with(one.name);
        });
        if (!number || unit == kUnits.end()) {
            return std::nullopt;
        }
        sum += *number * unit->nanoseconds;
        text.remove_prefix(unit->name.size());
    }
    constexpr double kMost = 1e17;
    return sum > kMost ? std::nullopt : std::optional(Duration{static_cast<std::int64_t>(sum)});
}

std::string duration_text(Duration duration) {
    struct Unit {
        char name;
        std::int64_t seconds;
    };
    constexpr std::int64_t kSecond = 1'000'000'000;
    std::int64_t left = duration.ns / kSecond;
    if (left * kSecond != duration.ns) {
        return fmt::format("{}ms", duration.ns / 1'000'000);
    }
    std::string out;
    for (const Unit& unit : {Unit{'h', 3600}, Unit{'m', 60}, Unit{'s', 1}}) {
        if (left >= unit.seconds) {
            out += fmt::format("{}{}", left / unit.seconds, unit.name);
            left %= unit.seconds;
        }
    }
    return out.empty() ? "0s" : out;
}

std::optional<std::int64_t> read_number(std::string_view text) {
    std::int64_t value = 0;
    const auto [at, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    const bool is_whole = error == std::errc{} && at == text.data() + text.size();
    return is_whole ? std::optional(value) : std::nullopt;
}

std::optional<double> read_fraction(std::string_view text) {
    const auto value = take_fraction(text);
    return text.empty() ? value : std::nullopt;
}

std::optional<NumberRange> read_range(std::string_view text) {
    const std::size_t dash = text.find('-');
    const auto first = read_number(text.substr(0, dash));
    const auto last = dash == std::string_view::npos ? first : read_number(text.substr(dash + 1));
    return first && last && *first <= *last ? std::optional(NumberRange{*first, *last})
                                            : std::nullopt;
}

std::vector<std::string_view> split(std::string_view text, char sign) {
    std::vector<std::string_view> out;
    while (true) {
        const std::size_t at = text.find(sign);
        out.push_back(text.substr(0, at));
        if (at == std::string_view::npos) {
            return out;
        }
        text.remove_prefix(at + 1);
    }
}

}  // namespace nl::compose
