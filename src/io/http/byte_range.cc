#include "io/http/byte_range.h"

#include "base/strings.h"

#include <algorithm>
#include <charconv>
#include <optional>

namespace nl::io::http {
namespace {

std::optional<std::int64_t> byte_position(std::string_view text) {
    std::int64_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    const bool is_number = error == std::errc() && end == text.data() + text.size() && value >= 0;
    return is_number ? std::optional(value) : std::nullopt;
}

}  // namespace

ByteRange byte_range(std::string_view header, std::int64_t size) {
    constexpr std::string_view kUnit = "bytes=";
    ByteRange out{200, 0, size, {{"Accept-Ranges", "bytes"}}};
    const auto ends = strings::split(header.substr(std::min(kUnit.size(), header.size())), "-");
    if (!header.starts_with(kUnit) || ends.size() != 2) {
        return out;
    }
    const auto first = byte_position(ends[0]);
    const auto last = byte_position(ends[1]);
    if (ends[0].empty() && last) {
        out.count = std::min(*last, size);
        out.first = size - out.count;
    } else if (first && (ends[1].empty() || (last && *last >= *first))) {
        out.first = *first;
        out.count = std::min(last.value_or(size), size - 1) - *first + 1;
    } else {
        return out;
    }
    if (out.count <= 0) {
        return {416, 0, 0, {{"Content-Range", fmt::format("bytes */{}", size)}}};
    }
    out.status = 206;
    out.headers.push_back(
        {"Content-Range", fmt::format("bytes {}-{}/{}", out.first, out.first + out.count - 1, size)}
    );
    return out;
}

}  // namespace nl::io::http
