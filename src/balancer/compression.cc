#include "balancer/compression.h"

#include "base/check.h"
#include "base/letters.h"
#include "base/strings.h"

#include <zlib.h>

#include <array>

namespace nl::balancer {

bool accepts_encoding(std::string_view header, std::string_view coding) {
    for (const std::string_view item : strings::split(header, ",")) {
        const std::size_t semicolon = item.find(';');
        if (lower_case(strings::trim(item.substr(0, semicolon))) == coding) {
            return semicolon == std::string_view::npos ||
                   item.find_first_of("123456789", semicolon) != std::string_view::npos;
        }
    }
    return false;
}

bool is_compressible_type(std::string_view content_type) {
    const std::string type =
        lower_case(strings::trim(content_type.substr(0, content_type.find(';'))));
    // An event stream would hold the compressor's memory for hours.
    if (type == "text/event-stream" || type.starts_with("application/grpc")) {
        return false;
    }
    return type.starts_with("text/") || type.ends_with("json") || type.ends_with("xml") ||
           type.ends_with("javascript") || type == "application/wasm";
}

GzipStream::GzipStream() : stream_(std::make_unique<z_stream>()) {
    constexpr int kLevel = 3;
    // Adding 16 selects the gzip format.
    constexpr int kWindowBits = 15 + 16;
    constexpr int kMemory = 7;
    const int result = deflateInit2_(
        stream_.get(),
        kLevel,
        Z_DEFLATED,
        kWindowBits,
        kMemory,
        Z_DEFAULT_STRATEGY,
        ZLIB_VERSION,
        sizeof(z_stream)
    );
    NL_ASSERT(result == Z_OK);
}

GzipStream::~GzipStream() {
    deflateEnd(stream_.get());
}

std::string GzipStream::compress(std::string_view data, bool is_last) {
    std::string out;
    std::array<char, std::size_t{16} << 10> buffer;  // NOLINT: filled by deflate()
    stream_->next_in =
        reinterpret_cast<Bytef*>(const_cast<char*>(data.data()));  // NOLINT: only read
    stream_->avail_in = static_cast<uInt>(data.size());
    stream_->avail_out = 0;
    while (stream_->avail_out == 0) {
        stream_->next_out = reinterpret_cast<Bytef*>(buffer.data());
        stream_->avail_out = static_cast<uInt>(buffer.size());
        deflate(stream_.get(), is_last ? Z_FINISH : Z_SYNC_FLUSH);
        out.append(buffer.data(), buffer.size() - stream_->avail_out);
    }
    return out;
}

}  // namespace nl::balancer
