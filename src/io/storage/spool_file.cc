#include "io/storage/spool_file.h"

#include "base/letters.h"
#include "io/files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <utility>

namespace nl::io {
namespace {

constexpr std::size_t kCopyChunkBytes = 256 << 10;

/// Describes the failure of the last system call.
std::unexpected<Error> spool_error(const char* action, const std::string& path) {
    const int number = errno;
    const bool is_full = number == ENOSPC || number == EDQUOT;
    return fail(
        is_full ? ErrorCode::ResourceExhausted : ErrorCode::Unavailable,
        "cannot {} {}: {}",
        action,
        path,
        lower_case(std::generic_category().message(number))
    );
}

/// Calls `read` until no signal interrupts it.
template <class Read>
Result<Bytes> read_chunk(std::size_t max, const std::string& path, Read read) {
    Bytes chunk(max, '\0');
    ssize_t count = 0;
    do {
        count = read(chunk);
    } while (count < 0 && errno == EINTR);
    if (count < 0) {
        return spool_error("read", path);
    }
    chunk.resize(static_cast<std::size_t>(count));
    return chunk;
}

}  // namespace

ByteSource source_of(BytesView bytes) {
    return [bytes](std::size_t max) mutable -> Result<Bytes> {
        Bytes chunk(bytes.substr(0, max));
        bytes.remove_prefix(chunk.size());
        return chunk;
    };
}

Result<void> copy_stream(const ByteSource& source, const ByteSink& sink) {
    while (true) {
        NL_TRY(const Bytes chunk, source(kCopyChunkBytes));
        if (chunk.empty()) {
            return {};
        }
        NL_TRY_VOID(sink(chunk));
    }
}

Result<std::unique_ptr<SpoolFile>> SpoolFile::create(const std::string& directory) {
    std::error_code ignored;
    const std::string parent =
        directory.empty() ? std::filesystem::temp_directory_path(ignored).string() : directory;
    NL_TRY(auto file, create_for(parent + "/spool"));
    ::unlink(std::exchange(file->temporary_path_, {}).c_str());
    return file;
}

Result<std::unique_ptr<SpoolFile>> SpoolFile::create_for(const std::string& path) {
    std::string temporary = path + ".partial-XXXXXX";
    const int descriptor = ::mkostemp(temporary.data(), O_CLOEXEC);
    if (descriptor < 0) {
        return spool_error("write", path);
    }
    std::unique_ptr<SpoolFile> file(new SpoolFile(descriptor, path));
    file->temporary_path_ = std::move(temporary);
    return file;
}

Result<std::unique_ptr<SpoolFile>> SpoolFile::open(const std::string& path) {
    const int descriptor = path == "-" ? ::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
                                       : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (descriptor < 0) {
        return spool_error("open", path);
    }
    std::unique_ptr<SpoolFile> file(new SpoolFile(descriptor, path));
    if (struct stat status{}; ::fstat(descriptor, &status) == 0 && S_ISREG(status.st_mode)) {
        file->size_ = static_cast<std::uint64_t>(status.st_size);
        return file;
    }
    NL_TRY(auto copy, create(""));
    const ByteSource pipe = [&](std::size_t max) {
        return read_chunk(max, path, [&](Bytes& chunk) {
            return ::read(descriptor, chunk.data(), chunk.size());
        });
    };
    NL_TRY_VOID(copy_stream(pipe, std::bind_front(&SpoolFile::append, copy.get())));
    return copy;
}

SpoolFile::~SpoolFile() {
    ::close(descriptor_);
    if (!temporary_path_.empty()) {
        ::unlink(temporary_path_.c_str());
    }
}

Result<void> SpoolFile::append(BytesView data) {
    std::uint64_t end = size_;
    while (!data.empty()) {
        const ssize_t count =
            ::pwrite(descriptor_, data.data(), data.size(), static_cast<off_t>(end));
        if (count < 0 && errno != EINTR) {
            return spool_error("write", path_);
        }
        const auto written = static_cast<std::size_t>(std::max<ssize_t>(count, 0));
        data.remove_prefix(written);
        end += written;
    }
    size_ = end;
    return {};
}

ByteSource SpoolFile::reader() const {
    return [this, offset = std::uint64_t{0}](std::size_t max) mutable -> Result<Bytes> {
        const std::size_t wanted = std::min<std::uint64_t>(max, size_ - offset);
        const auto read_at_offset = [&](Bytes& buffer) {
            return ::pread(descriptor_, buffer.data(), buffer.size(), static_cast<off_t>(offset));
        };
        NL_TRY(Bytes chunk, read_chunk(wanted, path_, read_at_offset));
        offset += chunk.size();
        return chunk;
    };
}

Result<void> SpoolFile::commit() {
    if (::fsync(descriptor_) != 0 || std::rename(temporary_path_.c_str(), path_.c_str()) != 0) {
        return spool_error("write", path_);
    }
    temporary_path_.clear();
    const std::string parent = std::filesystem::path(path_).parent_path().string();
    return sync_directory(parent.empty() ? "." : parent);
}

}  // namespace nl::io
