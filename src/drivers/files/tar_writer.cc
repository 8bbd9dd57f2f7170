#include "drivers/files/tar_writer.h"

#include "drivers/files/task_paths.h"
#include "drivers/files/tree_walk.h"

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>
#include <vector>

namespace nl::drivers {
namespace {

constexpr std::size_t kTarBlockBytes = 64U << 10;
/// A file with more extents between holes than this is stored whole.
constexpr std::size_t kTarExtentsMax = 4096;
constexpr std::ptrdiff_t kTarDepthMax = 128;
constexpr std::int64_t kStatUnitBytes = 512;

using TarHeader = std::unique_ptr<archive_entry, void (*)(archive_entry*)>;

TarHeader tar_header(const protocol::VolumeFile& file) {
    TarHeader entry(archive_entry_new(), archive_entry_free);
    archive_entry_set_pathname(entry.get(), file.path.c_str());
    archive_entry_set_mode(entry.get(), static_cast<mode_t>(file.mode));
    archive_entry_set_uid(entry.get(), static_cast<la_int64_t>(file.uid));
    archive_entry_set_gid(entry.get(), static_cast<la_int64_t>(file.gid));
    archive_entry_set_size(entry.get(), file.size);
    archive_entry_set_mtime(entry.get(), file.modified_seconds, file.modified_nanoseconds);
    if (S_ISLNK(file.mode)) {
        archive_entry_set_symlink(entry.get(), file.symlink_target.c_str());
    }
    for (const auto& [name, value] : file.attributes) {
        archive_entry_xattr_add_entry(entry.get(), name.c_str(), value.data(), value.size());
    }
    return entry;
}

struct FileExtent {
    std::int64_t begin{};
    std::int64_t end{};
};

/// Returns the parts of a sparse file that have data, and nothing for any other file.
std::vector<FileExtent> extents_of(int file, std::int64_t size) {
    std::vector<FileExtent> out;
    if (struct stat info{}; ::fstat(file, &info) != 0 || info.st_blocks * kStatUnitBytes >= size) {
        return out;
    }
    for (std::int64_t at = 0; at < size && out.size() <= kTarExtentsMax;) {
        const std::int64_t begin = ::lseek(file, at, SEEK_DATA);
        const std::int64_t end = begin < 0 ? -1 : ::lseek(file, begin, SEEK_HOLE);
        if (end <= begin || begin >= size) {
            break;
        }
        out.push_back({begin, std::min(end, size)});
        at = end;
    }
    if (out.empty()) {
        out.push_back({0, 0});
    }
    return out.size() > kTarExtentsMax ? std::vector<FileExtent>{} : out;
}

}  // namespace

TarWriter::TarWriter(std::function<bool(Bytes)> give)
    : give_(std::move(give)), archive_(archive_write_new(), archive_write_free) {
    archive_write_set_format_pax_restricted(archive_.get());
    archive_write_set_bytes_per_block(archive_.get(), kTarBlockBytes);
    archive_write_set_bytes_in_last_block(archive_.get(), 1);
    // If this fails, so does every later call.
    archive_write_open(
        archive_.get(),
        this,
        nullptr,
        [](archive*, void* self, const void* data, std::size_t size) -> la_ssize_t {
            auto& tar = *static_cast<TarWriter*>(self);
            tar.has_left_ =
                tar.has_left_ || !tar.give_(Bytes(static_cast<const char*>(data), size));
            return tar.has_left_ ? -1 : static_cast<la_ssize_t>(size);
        },
        nullptr
    );
}

Result<void> TarWriter::add_tree(const io::UniqueFd& root, const std::string& path) {
    const std::ptrdiff_t top = std::ranges::count(path, '/');
    const TreeVisitor visit = [&](const std::string& one) -> Result<bool> {
        if (std::ranges::count(one, '/') - top > kTarDepthMax) {
            return fail(
                ErrorCode::TooLarge,
                "{} has directories nested more than {} levels deep",
                path,
                kTarDepthMax
            );
        }
        NL_TRY_VOID(add_tree_entry(root, one));
        return true;
    };
    NL_TRY_VOID(walk_tree(root, path, path, visit));
    return {};
}

Result<void> TarWriter::add_tree_entry(const io::UniqueFd& root, const std::string& path) {
    protocol::VolumeFile file;
    io::UniqueFd content;
    const auto open = [&]() -> Result<void> {
        NL_TRY(const TreeEntry entry, find_in_tree(root, path));
        NL_TRY(file, describe_tree_entry(entry.path(), path));
        if (S_ISREG(file.mode)) {
            NL_TRY(content, open_in_tree(root, path, O_RDONLY));
        }
        return {};
    };
    if (const Result<void> opened = open(); !opened) {
        return has_vanished(opened) ? Result<void>() : opened;
    }
    if (content) {
        return add_file(file, content);
    }
    return S_ISDIR(file.mode) || S_ISLNK(file.mode) ? add(file) : Result<void>();
}

Result<void> TarWriter::add_file(const protocol::VolumeFile& file, const io::UniqueFd& content) {
    const TarHeader header = tar_header(file);
    if (!file.link_key.empty()) {
        if (const auto [first, is_new] = linked_.try_emplace(file.link_key, file.path); !is_new) {
            archive_entry_set_hardlink(header.get(), first->second.c_str());
            archive_entry_set_size(header.get(), 0);
            return check(archive_write_header(archive_.get(), header.get()));
        }
    }
    const std::vector<FileExtent> extents = extents_of(content.get(), file.size);
    for (const FileExtent& extent : extents) {
        archive_entry_sparse_add_entry(header.get(), extent.begin, extent.end - extent.begin);
    }
    NL_TRY_VOID(check(archive_write_header(archive_.get(), header.get())));
    std::int64_t at = 0;
    for (const FileExtent& extent : extents) {
        NL_TRY_VOID(skip(extent.begin - at));
        NL_TRY_VOID(copy(content, extent.begin, extent.end));
        at = extent.end;
    }
    return extents.empty() ? copy(content, 0, file.size) : skip(file.size - at);
}

Result<void> TarWriter::add(const protocol::VolumeFile& file) {
    return check(archive_write_header(archive_.get(), tar_header(file).get()));
}

Result<void> TarWriter::write(BytesView data) {
    return archive_write_data(archive_.get(), data.data(), data.size()) < 0 ? check(ARCHIVE_FATAL)
                                                                            : Result<void>();
}

Result<void> TarWriter::end() {
    return check(archive_write_close(archive_.get()));
}

// The header has fixed the size, so a file that grows is cut, and one that shrinks is filled up.
Result<void> TarWriter::copy(const io::UniqueFd& file, std::int64_t at, std::int64_t end) {
    Bytes block(kTarBlockBytes, '\0');
    while (at < end) {
        const auto wanted = std::min(block.size(), static_cast<std::size_t>(end - at));
        const ssize_t count = ::pread(file.get(), block.data(), wanted, at);
        if (count < 0) {
            return from_errno("cannot read a file for the archive", errno);
        }
        if (count == 0) {
            return skip(end - at);
        }
        at += count;
        NL_TRY_VOID(write(BytesView(block).substr(0, static_cast<std::size_t>(count))));
    }
    return {};
}

// The archive discards the zeros that fall into a hole.
Result<void> TarWriter::skip(std::int64_t size) {
    const Bytes zeros(size > 0 ? kTarBlockBytes : 0, '\0');
    for (; size > 0; size -= std::ssize(zeros)) {
        NL_TRY_VOID(write(BytesView(zeros).substr(0, static_cast<std::size_t>(size))));
    }
    return {};
}

Result<void> TarWriter::check(int status) const {
    if (has_left_) {
        return fail(ErrorCode::Cancelled, "the receiver disconnected");
    }
    if (status >= ARCHIVE_WARN) {
        return {};
    }
    const char* why = archive_error_string(archive_.get());
    return fail(ErrorCode::Unavailable, "cannot write the archive: {}", why == nullptr ? "" : why);
}

}  // namespace nl::drivers
