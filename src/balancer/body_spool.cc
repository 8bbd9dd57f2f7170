#include "balancer/body_spool.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

namespace nl::balancer {

bool BodySpool::open_file() {
    // Not every file system supports O_TMPFILE.
    std::string path = directory_ + "/.body-XXXXXX";
    file_.reset(::mkostemp(path.data(), O_CLOEXEC));
    struct statvfs disk{};
    if (!file_ || ::unlink(path.c_str()) != 0 || ::fstatvfs(file_.get(), &disk) != 0) {
        return false;
    }
    const std::uint64_t room = (std::uint64_t{disk.f_bavail} * disk.f_frsize) + total_;
    total_max_ = std::min(kFileBytesMax, room / 2);
    return true;
}

bool BodySpool::append(std::string_view bytes) {
    tail_ += bytes;
    if (tail_.size() <= kMemoryBytesMax) {
        return true;
    }
    if ((!file_ && !open_file()) || total_ + tail_.size() > total_max_ ||
        ::write(file_.get(), tail_.data(), tail_.size()) != static_cast<ssize_t>(tail_.size())) {
        return false;
    }
    total_ += tail_.size();
    file_bytes_ += tail_.size();
    tail_.clear();
    return true;
}

std::optional<std::string_view> BodySpool::read(std::span<char> buffer) {
    if (read_bytes_ >= file_bytes_) {
        const std::string_view rest = std::string_view(tail_).substr(read_bytes_ - file_bytes_);
        read_bytes_ = size();
        return rest;
    }
    const std::size_t wanted = std::min<std::uint64_t>(buffer.size(), file_bytes_ - read_bytes_);
    const ssize_t count =
        ::pread(file_.get(), buffer.data(), wanted, static_cast<off_t>(read_bytes_));
    if (count <= 0) {
        return std::nullopt;
    }
    read_bytes_ += static_cast<std::uint64_t>(count);
    return std::string_view(buffer.data(), static_cast<std::size_t>(count));
}

}  // namespace nl::balancer
