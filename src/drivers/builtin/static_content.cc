#include "drivers/builtin/static_content.h"

#include "balancer/compression.h"
#include "crypto/hash.h"

#include <fmt/format.h>
#include <unistd.h>

#include <utility>

namespace nl::drivers {
namespace {

std::size_t cached_size(const StaticContent& content) {
    constexpr std::size_t kOverhead = 256;
    return kOverhead + (content.gzip ? content.gzip->size() : 0);
}

StaticContent read_static_content(int file, std::int64_t size, bool compress) {
    Bytes buffer(std::size_t{128} << 10, '\0');
    Bytes hashes;
    Bytes compressed;
    balancer::GzipStream gzip;
    for (std::int64_t offset = 0; offset < size;) {
        const ssize_t count = ::pread(file, buffer.data(), buffer.size(), offset);
        if (count <= 0) {
            compress = false;
            break;
        }
        offset += count;
        const BytesView slice(buffer.data(), static_cast<std::size_t>(count));
        hashes += crypto::sha256(slice);
        if (compress) {
            compressed += gzip.compress(slice, offset >= size);
            compress = compressed.size() < StaticContentCache::kBytesMax / 2;
        }
    }
    compressed.shrink_to_fit();
    return {
        hex_encode(crypto::sha256(hashes).substr(0, 12)),
        compress ? std::make_shared<const Bytes>(std::move(compressed)) : nullptr
    };
}

}  // namespace

StaticContent StaticContentCache::get(int file, const struct stat& status, bool compress) {
    if (status.st_size > kFileBytesMax) {
        return {
            fmt::format(
                "{:x}-{:x}.{:x}", status.st_size, status.st_mtim.tv_sec, status.st_mtim.tv_nsec
            ),
            nullptr
        };
    }
    compress = compress && std::cmp_greater_equal(status.st_size, balancer::kCompressedBytesMin);
    const std::string key = fmt::format(
        "{} {} {} {}.{} {}",
        status.st_dev,
        status.st_ino,
        status.st_size,
        status.st_ctim.tv_sec,
        status.st_ctim.tv_nsec,
        compress
    );
    if (const auto found = files_.find(key); found != files_.end()) {
        return found->second;
    }
    StaticContent content = read_static_content(file, status.st_size, compress);
    if (bytes_ + cached_size(content) > kBytesMax) {
        files_.clear();
        bytes_ = 0;
    }
    bytes_ += cached_size(content);
    files_.emplace(key, content);
    return content;
}

}  // namespace nl::drivers
