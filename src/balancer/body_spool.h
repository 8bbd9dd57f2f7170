#pragma once
// Holds a request body until its length is known: a small one in memory, and a larger one in a file
// without a name. Not thread-safe, but all spools of a proxy share one limit.

#include "io/unique_fd.h"

#include <atomic>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace nl::balancer {

class BodySpool {
public:
    static constexpr std::size_t kMemoryBytesMax = std::size_t{64} << 10;
    /// The limit for the files of all spools. They also leave half of the disk's free space.
    static constexpr std::uint64_t kFileBytesMax = std::uint64_t{4} << 30;

    /// `total` counts the bytes in the files of all spools. It and `directory` must outlive this.
    BodySpool(const std::string& directory, std::atomic<std::uint64_t>& total)
        : directory_(directory), total_(total) {}
    BodySpool(const BodySpool&) = delete;
    BodySpool& operator=(const BodySpool&) = delete;
    ~BodySpool() { total_ -= file_bytes_; }

    /// Adds the bytes. Returns false if there is no room for further ones.
    bool append(std::string_view bytes);
    std::uint64_t size() const { return file_bytes_ + tail_.size(); }
    /// Returns the next bytes, which are valid until the next use of `buffer` or this spool, or
    /// nullopt if the file cannot be read. Nothing may be appended afterwards.
    std::optional<std::string_view> read(std::span<char> buffer);
    bool is_read() const { return read_bytes_ == size(); }

private:
    bool open_file();

    const std::string& directory_;
    std::atomic<std::uint64_t>& total_;
    io::UniqueFd file_;
    std::uint64_t total_max_{0};
    std::uint64_t file_bytes_{0};
    /// The bytes that follow those in the file.
    std::string tail_;
    std::uint64_t read_bytes_{0};
};

}  // namespace nl::balancer
