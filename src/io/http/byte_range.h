#pragma once
// Which bytes of a file a request asks for. Source: RFC 9110, section 14.

#include "request/request.h"

#include <cstdint>
#include <string_view>
#include <vector>

namespace nl::io::http {

struct ByteRange {
    /// 200: all; 206: a part; 416: it asks for what is not there.
    std::int64_t status{};
    std::int64_t first{};
    std::int64_t count{};
    /// Those that say so.
    std::vector<request::NameValue> headers;
};

/// `header` is Range, or "". Several ranges, and what is not understood, are answered with all.
ByteRange byte_range(std::string_view header, std::int64_t size);

}  // namespace nl::io::http
