#include "telemetry/traces/trace_context.h"

#include <fmt/format.h>

#include <optional>

namespace nl::telemetry {
namespace {

/// Lower-case hexadecimal digits only, as the recommendation asks.
std::optional<std::uint64_t> read_hex(std::string_view text) {
    std::uint64_t out = 0;
    for (const char c : text) {
        const bool digit = c >= '0' && c <= '9';
        if (!digit && (c < 'a' || c > 'f')) {
            return {};
        }
        out = out << 4 | static_cast<std::uint64_t>(digit ? c - '0' : c - 'a' + 10);
    }
    return out;
}

}  // namespace

TraceContext TraceContext::parse(std::string_view text) {
    constexpr std::size_t kLength = 55;
    constexpr std::uint64_t kNoVersion = 0xff;
    if (text.size() < kLength || text[2] != '-' || text[35] != '-' || text[52] != '-') {
        return {};
    }
    const auto version = read_hex(text.substr(0, 2));
    const auto high = read_hex(text.substr(3, 16));
    const auto low = read_hex(text.substr(19, 16));
    const auto span = read_hex(text.substr(36, 16));
    const auto flags = read_hex(text.substr(53, 2));
    // Later versions may add fields.
    const bool ends = text.size() == kLength || (version != 0U && text[kLength] == '-');
    if (!version || version == kNoVersion || !high || !low || !span || !flags || !ends) {
        return {};
    }
    return {.trace_high = *high, .trace_low = *low, .span = *span, .sampled = (*flags & 1) != 0};
}

std::string TraceContext::str() const {
    return fmt::format(
        "00-{:016x}{:016x}-{:016x}-{:02x}", trace_high, trace_low, span, sampled ? 1 : 0
    );
}

}  // namespace nl::telemetry
