#pragma once
// Streaming gzip compression of response bodies, with zlib.

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

struct z_stream_s;

namespace nl::balancer {

/// The minimum size of a body that is compressed. Smaller bodies fit into one packet anyway.
inline constexpr std::size_t kCompressedBytesMin = 1024;

/// Returns true if an Accept-Encoding header lists `coding` with a weight above zero.
bool accepts_encoding(std::string_view header, std::string_view coding);
bool is_compressible_type(std::string_view content_type);

class GzipStream {
public:
    GzipStream();
    ~GzipStream();
    GzipStream(const GzipStream&) = delete;
    GzipStream& operator=(const GzipStream&) = delete;

    /// Returns output from which all input so far can be decoded, so streaming is not delayed.
    std::string compress(std::string_view data, bool is_last);

private:
    std::unique_ptr<z_stream_s> stream_;
};

}  // namespace nl::balancer
