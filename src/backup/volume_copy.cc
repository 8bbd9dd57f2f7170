#include "backup/volume_copy.h"

#include "backup/volume_directory.h"
#include "base/byte_size.h"
#include "drivers/files/tree_walk.h"
#include "io/clock.h"
#include "io/files.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <map>
#include <thread>
#include <utility>

namespace nl::backup {
namespace {

constexpr std::size_t kCopyDepthMax = 200;
/// Bounds the memory of a copy to about 200 MB.
constexpr std::size_t kCopyFilesMax = 1'000'000;
constexpr std::size_t kCopyBlockBytes = 128U << 10;
constexpr const char* kSelinuxLabel = "security.selinux";
constexpr std::size_t kSelinuxLabelBytesMax = 4096;
constexpr std::int64_t kStatBlockBytes = 512;
/// The kernel's clock for file times advances at least every 10 ms.
constexpr Duration kFileClockTick = milliseconds(20);
constexpr int kDirectoryFlags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;

WallTime change_time(const struct stat& info) {
    return WallTime{seconds(info.st_ctim.tv_sec).ns + info.st_ctim.tv_nsec};
}

/// Any change to a file's contents or metadata changes its stamp.
struct FileStamp {
    ino_t inode{};
    mode_t mode{};
    off_t size{};
    std::int64_t changed{};

    static FileStamp of(const struct stat& info) {
        return {info.st_ino, info.st_mode, info.st_size, change_time(info).unix_ns};
    }
    bool operator==(const FileStamp&) const = default;
};

/// Waits until another change would get a later time than `changed`.
void await_next_file_time(WallTime changed) {
    const bool has_whole_seconds = changed.unix_ns % seconds(1).ns == 0;
    const Duration tick = has_whole_seconds ? seconds(1) + kFileClockTick : kFileClockTick;
    if (const Duration left = changed + tick - io::wall_now(); left > Duration{} && left <= tick) {
        std::this_thread::sleep_for(std::chrono::nanoseconds(left.ns));
    }
}

std::unexpected<Error> copy_error(std::string_view verb, std::string_view name) {
    return fail(ErrorCode::Unavailable, "cannot {} {}: {}", verb, name, std::strerror(errno));
}

/// Returns true if the last call failed because a task deleted or replaced the file.
bool has_vanished() {
    return errno == ENOENT || errno == ENOTDIR || errno == ELOOP || errno == ESTALE;
}

std::string path_of_descriptor(int descriptor) {
    return fmt::format("/proc/self/fd/{}", descriptor);
}

Result<std::vector<std::string>> names_in(int directory, std::size_t depth) {
    if (depth > kCopyDepthMax) {
        return fail(ErrorCode::TooLarge, "directories are nested more than {} deep", kCopyDepthMax);
    }
    auto names = io::list_directory(path_of_descriptor(directory));
    if (!names && names.error().code == ErrorCode::NotFound) {
        return {};
    }
    if (names && depth == 0) {
        // No backup includes what restores have left in the volume.
        std::erase(*names, kRestoreDirectory);
        std::erase(*names, kKeptFilesDirectory);
    }
    if (names) {
        std::ranges::sort(*names);
    }
    return names;
}

Result<void> survey_entry(
    int parent, const std::string& name, std::size_t depth, VolumeSurvey& out
) {
    struct stat info{};
    if (::fstatat(parent, name.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0) {
        return has_vanished() ? Result<void>() : copy_error("read", name);
    }
    const FileStamp stamp = FileStamp::of(info);
    out.digest = std::hash<std::string>()(
        fmt::format("{} {} {} {} {}", out.digest, name, stamp.inode, stamp.size, stamp.changed)
    );
    out.disk_bytes += info.st_blocks * kStatBlockBytes;
    out.last_change = std::max(out.last_change, change_time(info));
    if (!S_ISDIR(info.st_mode)) {
        return {};
    }
    const io::UniqueFd directory(::openat(parent, name.c_str(), kDirectoryFlags));
    if (!directory) {
        return has_vanished() ? Result<void>() : copy_error("open", name);
    }
    NL_TRY(const auto names, names_in(directory.get(), depth));
    for (const std::string& child : names) {
        NL_TRY_VOID(survey_entry(directory.get(), child, depth + 1, out));
    }
    return {};
}

Result<void> remove_from_copy(int directory, const std::string& name) {
    std::error_code error;
    std::filesystem::remove_all(path_of_descriptor(directory) + "/" + name, error);
    if (error) {
        return fail(ErrorCode::Unavailable, "cannot delete {}: {}", name, error.message());
    }
    return {};
}

void remove_abandoned_copies(const std::string& parent) {
    for (const std::string& name :
         io::list_directory(parent).value_or(std::vector<std::string>())) {
        const std::string path = fmt::format("{}/{}", parent, name);
        const io::UniqueFd lock(::open(path.c_str(), kDirectoryFlags));
        if (lock && ::flock(lock.get(), LOCK_EX | LOCK_NB) == 0) {
            std::error_code ignored;
            std::filesystem::remove_all(path, ignored);
        }
    }
}

}  // namespace

Result<VolumeSurvey> survey_volume(const std::string& path) {
    VolumeSurvey out;
    NL_TRY_VOID(survey_entry(AT_FDCWD, path, 0, out));
    return out;
}

Result<void> expose_later_writes(const std::string& path, const VolumeSurvey& survey) {
    await_next_file_time(survey.last_change);
    // A write to a mapped page updates the file's times only if the page is clean.
    const io::UniqueFd directory(::open(path.c_str(), kDirectoryFlags));
    if (!directory || ::syncfs(directory.get()) != 0) {
        return copy_error("sync the file system of", path);
    }
    return {};
}

/// A file as it was just before it was last copied.
struct VolumeCopy::Entry {
    FileStamp stamp;
    std::map<std::string, Entry> children;
};

class VolumeCopy::Pass {
public:
    /// A name in a directory of the source or of the copy.
    struct Place {
        int directory;
        const std::string& name;

        std::string path() const {
            return directory == AT_FDCWD ? name : path_of_descriptor(directory) + "/" + name;
        }
    };

    Pass(const VolumeCopy& copy, bool is_paused, const CheckCanContinue& check)
        : copy_(copy), is_paused_(is_paused), check_(check) {}

    bool has_changes() const { return has_changes_; }

    /// `path` is the absolute path of `to`.
    Result<void> visit(
        Place from, Place to, const std::string& path, std::size_t depth, Entry& entry
    ) {
        NL_TRY_VOID(check_());
        if (++files_ > kCopyFilesMax) {
            return fail(ErrorCode::TooLarge, "the volume has more than {} files", kCopyFilesMax);
        }
        struct stat info{};
        if (::fstatat(from.directory, from.name.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0) {
            return skip_if_vanished(from, to, entry);
        }
        const FileStamp stamp = FileStamp::of(info);
        const bool is_changed = stamp != entry.stamp;
        if (is_changed) {
            has_changes_ = true;
            await_next_file_time(change_time(info));
        }
        // Other names of a file with hard links must not be overwritten through this one.
        if (stamp.inode != entry.stamp.inode || stamp.mode != entry.stamp.mode ||
            (is_changed && !S_ISDIR(info.st_mode) && !is_sole_regular_file(to))) {
            NL_TRY_VOID(remove_from_copy(to.directory, to.name));
            entry.children.clear();
        }
        entry.stamp = stamp;
        if (S_ISDIR(info.st_mode)) {
            return visit_directory(from, to, path, depth, info, entry);
        }
        if (S_ISREG(info.st_mode) && info.st_nlink > 1) {
            if (const auto [first, is_first] = links_.try_emplace({info.st_dev, info.st_ino}, path);
                !is_first) {
                NL_TRY_VOID(remove_from_copy(to.directory, to.name));
                return ::link(first->second.c_str(), path.c_str()) == 0
                           ? Result<void>()
                           : skip_if_vanished(from, to, entry);
            }
        }
        if (!is_changed || S_ISSOCK(info.st_mode)) {
            return {};
        }
        return S_ISREG(info.st_mode) ? copy_file(from, to, info, entry)
                                     : copy_special_file(from, to, info, entry);
    }

private:
    static bool is_sole_regular_file(Place at) {
        struct stat info{};
        return ::fstatat(at.directory, at.name.c_str(), &info, AT_SYMLINK_NOFOLLOW) == 0 &&
               S_ISREG(info.st_mode) && info.st_nlink == 1;
    }

    /// Handles a failed call. The next pass finds out what became of a file that has vanished.
    Result<void> skip_if_vanished(Place from, Place to, Entry& entry) {
        if (!has_vanished()) {
            return copy_error("read", from.name);
        }
        has_changes_ = true;
        entry = {};
        return remove_from_copy(to.directory, to.name);
    }

    Result<void> visit_directory(
        Place from,
        Place to,
        const std::string& path,
        std::size_t depth,
        const struct stat& info,
        Entry& entry
    ) {
        const io::UniqueFd source(::openat(from.directory, from.name.c_str(), kDirectoryFlags));
        if (!source) {
            return skip_if_vanished(from, to, entry);
        }
        ::mkdirat(to.directory, to.name.c_str(), S_IRWXU);
        const io::UniqueFd target(::openat(to.directory, to.name.c_str(), kDirectoryFlags));
        if (!target) {
            return copy_error("create", path);
        }
        NL_TRY(const auto names, names_in(source.get(), depth));
        for (auto at = entry.children.begin(); at != entry.children.end();) {
            if (std::ranges::binary_search(names, at->first)) {
                ++at;
                continue;
            }
            has_changes_ = true;
            NL_TRY_VOID(remove_from_copy(target.get(), at->first));
            at = entry.children.erase(at);
        }
        for (const std::string& name : names) {
            NL_TRY_VOID(visit(
                {source.get(), name},
                {target.get(), name},
                fmt::format("{}/{}", path, name),
                depth + 1,
                entry.children[name]
            ));
        }
        return copy_metadata(from, to, info, entry);
    }

    Result<void> copy_metadata(Place from, Place to, const struct stat& info, Entry& entry) {
        const auto file = drivers::describe_tree_entry(from.path(), from.name);
        // With another type, the mode would be applied to whatever a link in the copy points to.
        if (file ? (file->mode & S_IFMT) != (info.st_mode & S_IFMT) : drivers::has_vanished(file)) {
            errno = ENOENT;
            return skip_if_vanished(from, to, entry);
        }
        if (!file) {
            return std::unexpected(file.error());
        }
        NL_TRY_VOID(drivers::set_tree_metadata(to.path(), *file));
        // Unlike a move, a backup keeps the label, because it is usually restored in the same
        // place.
        std::array<char, kSelinuxLabelBytesMax> label{};
        const ssize_t size =
            ::lgetxattr(from.path().c_str(), kSelinuxLabel, label.data(), label.size());
        if (size > 0 &&
            ::lsetxattr(
                to.path().c_str(), kSelinuxLabel, label.data(), static_cast<std::size_t>(size), 0
            ) != 0) {
            return copy_error("label the copy of", from.name);
        }
        return {};
    }

    Result<void> copy_file(Place from, Place to, const struct stat& info, Entry& entry) {
        const io::UniqueFd source(::openat(
            from.directory, from.name.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC
        ));
        if (!source) {
            return skip_if_vanished(from, to, entry);
        }
        // See expose_later_writes().
        if (!is_paused_ && ::fdatasync(source.get()) != 0 && errno != EINVAL && errno != EROFS) {
            return copy_error("sync", from.name);
        }
        const io::UniqueFd target(::openat(
            to.directory, to.name.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, S_IRUSR
        ));
        if (!target) {
            return copy_error("create a copy of", from.name);
        }
        if (::ioctl(target.get(), FICLONE, source.get()) != 0) {
            NL_TRY_VOID(copy_.has_room_);
            NL_TRY_VOID(copy_changed_blocks(source.get(), target.get(), info.st_size, from.name));
        }
        if (::ftruncate(target.get(), info.st_size) != 0) {
            return copy_error("resize the copy of", from.name);
        }
        return copy_metadata(from, to, info, entry);
    }

    /// Comparing is faster than writing, and it preserves holes.
    Result<void> copy_changed_blocks(int source, int target, off_t size, const std::string& name) {
        if (::ftruncate(target, size) != 0) {
            return copy_error("resize the copy of", name);
        }
        for (off_t at = 0; at < size;) {
            NL_TRY_VOID(check_());
            const ssize_t count = ::pread(source, fresh_.data(), fresh_.size(), at);
            if (count <= 0) {
                return count == 0 ? Result<void>() : copy_error("read", name);
            }
            const auto bytes = static_cast<std::size_t>(count);
            const bool is_same = ::pread(target, old_.data(), bytes, at) == count &&
                                 std::memcmp(old_.data(), fresh_.data(), bytes) == 0;
            // A short write sets no error number.
            errno = ENOSPC;
            if (!is_same && ::pwrite(target, fresh_.data(), bytes, at) != count) {
                return copy_error("write the copy of", name);
            }
            at += count;
        }
        return {};
    }

    Result<void> copy_special_file(Place from, Place to, const struct stat& info, Entry& entry) {
        const char* const name = to.name.c_str();
        bool is_made = false;
        if (S_ISLNK(info.st_mode)) {
            std::string link(PATH_MAX, '\0');
            if (::readlinkat(from.directory, from.name.c_str(), link.data(), link.size() - 1) < 0) {
                return skip_if_vanished(from, to, entry);
            }
            is_made = ::symlinkat(link.c_str(), to.directory, name) == 0;
        } else {
            is_made = ::mknodat(to.directory, name, info.st_mode, info.st_rdev) == 0;
        }
        return is_made ? copy_metadata(from, to, info, entry)
                       : copy_error("create a copy of", from.name);
    }

    const VolumeCopy& copy_;
    bool is_paused_;
    const CheckCanContinue& check_;
    bool has_changes_{false};
    std::size_t files_{0};
    /// The first path in the copy of each file that has several hard links.
    std::map<std::pair<dev_t, ino_t>, std::string> links_;
    std::vector<char> fresh_ = std::vector<char>(kCopyBlockBytes);
    std::vector<char> old_ = std::vector<char>(kCopyBlockBytes);
};

VolumeCopy::VolumeCopy() : root_(std::make_unique<Entry>()) {}

VolumeCopy::~VolumeCopy() {
    if (lock_) {
        std::error_code ignored;
        std::filesystem::remove_all(directory_, ignored);
    }
}

Result<std::unique_ptr<VolumeCopy>> VolumeCopy::create(
    const std::string& source, const std::string& parent, std::int64_t disk_bytes
) {
    NL_TRY_VOID(io::make_directories(parent, S_IRWXU));
    // This keeps another backup from taking the new directory for an abandoned one.
    const io::UniqueFd guard(::open(parent.c_str(), kDirectoryFlags));
    if (!guard || ::flock(guard.get(), LOCK_EX) != 0) {
        return copy_error("lock", parent);
    }
    remove_abandoned_copies(parent);
    std::error_code error;
    if (std::filesystem::canonical(parent, error)
            .string()
            .starts_with(source.ends_with('/') ? source : source + "/")) {
        return fail(ErrorCode::InvalidArgument, "{} is inside the volume", parent);
    }
    std::unique_ptr<VolumeCopy> copy(new VolumeCopy());
    copy->source_ = source;
    copy->directory_ = parent + "/XXXXXX";
    if (::mkdtemp(copy->directory_.data()) == nullptr) {
        return copy_error("create a directory in", parent);
    }
    copy->lock_.reset(::open(copy->directory_.c_str(), kDirectoryFlags));
    if (!copy->lock_ || ::flock(copy->lock_.get(), LOCK_EX) != 0) {
        return copy_error("lock", copy->directory_);
    }
    // The disk may also hold the database, which must not run out of space.
    const std::uint64_t needed = 2 * static_cast<std::uint64_t>(disk_bytes);
    if (std::filesystem::space(parent, error).available < needed) {
        copy->has_room_ = fail(
            ErrorCode::ResourceExhausted,
            "a temporary copy needs {} of free space in {}",
            binary_size(needed),
            parent
        );
    }
    return copy;
}

// The `mv` of some distributions loses owners across file systems.
Result<void> move_tree(const std::string& from, const std::string& to) {
    if (std::rename(from.c_str(), to.c_str()) == 0) {
        return {};
    }
    if (errno != EXDEV) {
        return copy_error("move", from);
    }
    const std::filesystem::path target(to);
    const io::UniqueFd parent(::open(target.parent_path().c_str(), kDirectoryFlags));
    if (!parent) {
        return copy_error("open the directory of", to);
    }
    const VolumeCopy unlimited;
    const VolumeCopy::CheckCanContinue always = [] { return Result<void>(); };
    const std::string name = target.filename();
    VolumeCopy::Entry root;
    const Result<void> copied = VolumeCopy::Pass(unlimited, true, always)
                                    .visit({AT_FDCWD, from}, {parent.get(), name}, to, 0, root);
    std::error_code ignored;
    std::filesystem::remove_all(copied ? from : to, ignored);
    return copied;
}

Result<bool> VolumeCopy::update(bool is_paused, const CheckCanContinue& check) {
    Pass pass(*this, is_paused, check);
    const std::string name = "volume";
    NL_TRY_VOID(pass.visit({AT_FDCWD, source_}, {lock_.get(), name}, path(), 0, *root_));
    return pass.has_changes();
}

}  // namespace nl::backup
