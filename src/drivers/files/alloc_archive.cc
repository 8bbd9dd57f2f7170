#include "drivers/files/alloc_archive.h"

#include "base/value.h"
#include "drivers/files/confined_open.h"
#include "drivers/files/task_paths.h"
#include "env/task_files.h"
#include "io/files.h"
#include "io/unique_fd.h"

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <ranges>
#include <string_view>
#include <utility>

namespace nl::drivers {
namespace {

constexpr std::size_t kArchiveReadBytes = 256U << 10;

struct FileAttributes {
    mode_t mode{};
    uid_t uid{};
    gid_t gid{};
    std::array<timespec, 2> times{};
    StringMap extended{};
};

FileAttributes attributes_of(archive_entry* entry) {
    const timespec modified{archive_entry_mtime(entry), archive_entry_mtime_nsec(entry)};
    FileAttributes out{
        .mode = archive_entry_mode(entry) & 07777U,
        .uid = static_cast<uid_t>(archive_entry_uid(entry)),
        .gid = static_cast<gid_t>(archive_entry_gid(entry)),
        .times = {modified, modified}
    };
    const char* key = nullptr;
    const void* value = nullptr;
    std::size_t size = 0;
    archive_entry_xattr_reset(entry);
    while (archive_entry_xattr_next(entry, &key, &value, &size) == ARCHIVE_OK) {
        // Like the setuid bit below, the other namespaces can grant privileges.
        if (const std::string_view name(key); name.starts_with("user.") || name.starts_with("system.posix_acl_")) {
            out.extended[key] = std::string(static_cast<const char*>(value), size);
        }
    }
    if (archive_entry_filetype(entry) == AE_IFREG) {
        // Another node must not be able to plant a program that runs as root on this one. An owner
        // of -1, or an agent that cannot change owners, would leave the file to the agent's user.
        const auto is_privileged = [](unsigned id) { return id == 0 || id == ~0U || geteuid() != 0; };
        out.mode &= ~((is_privileged(out.uid) ? 04000U : 0U) | (is_privileged(out.gid) ? 02000U : 0U));
    }
    return out;
}

Result<void> set_attributes(int fd, const FileAttributes& wanted, const std::string& name) {
    for (const auto& [key, value] : wanted.extended) {
        if (fsetxattr(fd, key.c_str(), value.data(), value.size(), 0) != 0 && errno != ENOTSUP) {
            return from_errno(name, errno);
        }
    }
    // The owner comes first, because changing it clears the setuid and setgid bits.
    if ((geteuid() == 0 && fchown(fd, wanted.uid, wanted.gid) != 0) ||
        fchmod(fd, wanted.mode) != 0 || futimens(fd, wanted.times.data()) != 0) {
        return from_errno(name, errno);
    }
    return {};
}

/// Returns the name without a trailing slash. On an ephemeral disk, it returns "" for any place
/// other than alloc/data and a task's local directory.
Result<std::string> name_on_disk(const char* utf8, const char* native, bool is_disk) {
    std::string name = utf8 != nullptr ? utf8 : native != nullptr ? native : "";
    if (name.ends_with('/')) {
        name.pop_back();
    }
    const std::string enclosed = "/" + name + "/";
    if (enclosed.contains("//") || enclosed.contains("/./") || enclosed.contains("/../")) {
        return fail(ErrorCode::InvalidArgument, "the archive contains the invalid path \"{}\"", name);
    }
    if (!is_disk) {
        return name;
    }
    const std::string_view rest = std::string_view(enclosed).substr(enclosed.find('/', 1));
    const bool is_data = rest.starts_with(name.starts_with("alloc/") ? "/data/" : "/local/");
    return is_data ? name : "";
}

/// Unpacks below one directory. No path is ever resolved through a symbolic link.
class DiskUnpacker {
public:
    DiskUnpacker(
        std::string root, std::uint64_t max_bytes, bool is_disk, UnpackOptions options = {}
    )
        : root_path_(std::move(root)),
          root_(open(root_path_.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)),
          max_bytes_(max_bytes),
          is_disk_(is_disk),
          options_(std::move(options)) {}

    Result<void> unpack(int file) {
        archive_read_support_format_tar(archive_.get());
        if (archive_read_open_fd(archive_.get(), file, kArchiveReadBytes) != ARCHIVE_OK) {
            return unreadable();
        }
        archive_entry* entry = nullptr;
        for (std::size_t count = 0; count <= kArchiveFilesMax || !is_disk_; ++count) {
            const int code = archive_read_next_header(archive_.get(), &entry);
            if (code == ARCHIVE_EOF) {
                return finish();
            }
            if (code != ARCHIVE_OK && code != ARCHIVE_WARN) {
                return unreadable();
            }
            NL_TRY_VOID(add(entry));
        }
        return fail(
            ErrorCode::TooLarge, "the ephemeral disk exceeds the limit of {} files", kArchiveFilesMax
        );
    }

private:
    std::unexpected<Error> unreadable() const {
        const char* text = archive_error_string(archive_.get());
        // A transfer that was cut short looks like this, so it is worth another try.
        return fail(
            ErrorCode::Unavailable, "the archive cannot be read: {}", text != nullptr ? text : "?"
        );
    }

    Result<io::UniqueFd> open_directory(const std::string& name) const {
        io::UniqueFd directory(open_confined(
            root_.get(), name, O_RDONLY | O_DIRECTORY, 0, Confinement::BeneathWithoutLinks
        ));
        if (!directory) {
            return from_errno(name, errno);
        }
        return directory;
    }

    Result<io::UniqueFd> open_parent(const std::string& name) const {
        return open_directory(name.contains('/') ? name.substr(0, name.rfind('/')) : ".");
    }

    Result<std::string> unpacked_name(const char* utf8, const char* native) const {
        NL_TRY(const std::string name, name_on_disk(utf8, native, is_disk_));
        return options_.rename ? options_.rename(name) : name;
    }

    Result<void> add(archive_entry* entry) {
        NL_TRY(
            const std::string name,
            unpacked_name(archive_entry_pathname_utf8(entry), archive_entry_pathname(entry))
        );
        const auto type = archive_entry_filetype(entry);
        // A task may have replaced its local directory with a link, which is not carried over.
        if (name.empty() || (is_disk_ && std::ranges::count(name, '/') == 1 && type != AE_IFDIR)) {
            return {};
        }
        const std::size_t slash = name.rfind('/');
        NL_TRY_VOID(make_parents(root_path_, name, -1, -1));
        NL_TRY(const io::UniqueFd parent, open_parent(name));
        const std::string leaf = name.substr(slash + 1);
        if (archive_entry_hardlink_utf8(entry) != nullptr ||
            archive_entry_hardlink(entry) != nullptr) {
            return add_hard_link(entry, parent.get(), leaf, name);
        }
        FileAttributes attributes = attributes_of(entry);
        if (options_.is_for_caller) {
            attributes = {attributes.mode & 0777U, geteuid(), getegid(), attributes.times, {}};
        }
        if (type == AE_IFREG) {
            const io::UniqueFd file(openat(
                parent.get(),
                leaf.c_str(),
                O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC,
                0600
            ));
            if (!file) {
                return from_errno(name, errno);
            }
            NL_TRY_VOID(copy_contents(entry, file.get(), name));
            return set_attributes(file.get(), attributes, name);
        }
        if (type == AE_IFDIR) {
            if (mkdirat(parent.get(), leaf.c_str(), 0700) != 0 && errno != EEXIST) {
                return from_errno(name, errno);
            }
            directories_.emplace_back(name, attributes);
            return {};
        }
        const char* target = archive_entry_symlink(entry);
        if (type != AE_IFLNK || target == nullptr) {
            return fail(
                ErrorCode::InvalidArgument,
                "the archive entry \"{}\" is not a regular file, directory or link",
                name
            );
        }
        if (symlinkat(target, parent.get(), leaf.c_str()) != 0 ||
            (geteuid() == 0 &&
             fchownat(
                 parent.get(), leaf.c_str(), attributes.uid, attributes.gid, AT_SYMLINK_NOFOLLOW
             ) != 0)) {
            return from_errno(name, errno);
        }
        return {};
    }

    Result<void> add_hard_link(
        archive_entry* entry, int parent, const std::string& leaf, const std::string& name
    ) const {
        NL_TRY(
            const std::string target,
            unpacked_name(archive_entry_hardlink_utf8(entry), archive_entry_hardlink(entry))
        );
        if (target.empty()) {
            return fail(
                ErrorCode::InvalidArgument, "the hard link \"{}\" does not point to a file in the archive", name
            );
        }
        const std::size_t slash = target.rfind('/');
        NL_TRY(const io::UniqueFd source, open_parent(target));
        // Without AT_SYMLINK_FOLLOW, a target that is a symbolic link is not followed.
        if (linkat(source.get(), target.substr(slash + 1).c_str(), parent, leaf.c_str(), 0) != 0) {
            return from_errno(name, errno);
        }
        return {};
    }

    Result<void> copy_contents(archive_entry* entry, int file, const std::string& name) {
        while (true) {
            const void* data = nullptr;
            std::size_t size = 0;
            la_int64_t offset = 0;
            const int code = archive_read_data_block(archive_.get(), &data, &size, &offset);
            if (code == ARCHIVE_EOF) {
                break;
            }
            if (code != ARCHIVE_OK && code != ARCHIVE_WARN) {
                return unreadable();
            }
            bytes_ += size;
            if (max_bytes_ > 0 && bytes_ > max_bytes_) {
                return fail(
                    ErrorCode::TooLarge, "the ephemeral disk exceeds the limit of {} bytes", max_bytes_
                );
            }
            for (std::string_view left(static_cast<const char*>(data), size); !left.empty();) {
                const ssize_t wrote = pwrite(file, left.data(), left.size(), offset);
                if (wrote < 0 && errno != EINTR) {
                    return from_errno(name, errno);
                }
                const ssize_t done = std::max<ssize_t>(wrote, 0);
                left.remove_prefix(static_cast<std::size_t>(done));
                offset += done;
            }
        }
        // The file may end in a hole.
        if (ftruncate(file, archive_entry_size(entry)) != 0) {
            return from_errno(name, errno);
        }
        return {};
    }

    /// Directories get their attributes last: a mode may forbid writing, and writing sets the time.
    Result<void> finish() const {
        for (const auto& [name, attributes] : directories_ | std::views::reverse) {
            NL_TRY(const io::UniqueFd directory, open_directory(name));
            NL_TRY_VOID(set_attributes(directory.get(), attributes, name));
        }
        // The original may be garbage collected as soon as this allocation starts.
        if (syncfs(root_.get()) != 0) {
            return from_errno("cannot sync the unpacked files", errno);
        }
        return {};
    }

    std::string root_path_;
    io::UniqueFd root_;
    std::uint64_t max_bytes_;
    bool is_disk_;
    UnpackOptions options_;
    std::uint64_t bytes_ = 0;
    std::vector<std::pair<std::string, FileAttributes>> directories_;
    std::unique_ptr<archive, int (*)(archive*)> archive_{archive_read_new(), archive_read_free};
};

/// Returns true if `path` is a directory and neither it nor its parent is a link, which a task may
/// have put in the place of either.
bool is_plain_directory(const std::string& path) {
    std::error_code ignored;
    const std::filesystem::path own(path);
    return std::filesystem::is_directory(std::filesystem::symlink_status(own.parent_path(), ignored)
           ) &&
           std::filesystem::is_directory(std::filesystem::symlink_status(own, ignored));
}

/// Moves the directory `leaf` from `source` to `target`, if there is one.
Result<void> move_directory(
    const std::string& source, const std::string& target, const char* leaf
) {
    // A task may have put a link in the place of either directory, which is not carried over.
    const io::UniqueFd parent(open(source.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
    );
    struct stat what{};
    if (!parent || fstatat(parent.get(), leaf, &what, AT_SYMLINK_NOFOLLOW) != 0 ||
        !S_ISDIR(what.st_mode)) {
        return {};
    }
    // An earlier attempt may have left files there. No task has run yet.
    const std::string path = target + "/" + leaf;
    std::error_code ignored;
    std::filesystem::remove_all(path, ignored);
    if (renameat(parent.get(), leaf, AT_FDCWD, path.c_str()) != 0) {
        return from_errno(source + "/" + leaf, errno);
    }
    return {};
}

/// Moves the local directories in `source` that belong to none of `tasks` and have files into
/// `target`. Returns true if there was one.
Result<bool> set_aside(
    const std::string& source, const std::string& target, const std::vector<std::string>& tasks
) {
    bool has_moved = false;
    for (const std::string& name :
         io::list_directory(source).value_or(std::vector<std::string>{})) {
        const std::string local = fmt::format("{}/{}/local", source, name);
        std::error_code ignored;
        if (!is_task_name(name) || std::ranges::count(tasks, name) > 0 ||
            !is_plain_directory(local) || std::filesystem::is_empty(local, ignored)) {
            continue;
        }
        NL_TRY_VOID(make_dir(target, 0755));
        NL_TRY_VOID(make_dir(target + "/" + name, 0755));
        NL_TRY_VOID(move_directory(source + "/" + name, target + "/" + name, "local"));
        has_moved = true;
    }
    return has_moved;
}

}  // namespace

Result<void> unpack_tar(int input, const std::string& directory, const UnpackOptions& options) {
    return DiskUnpacker(directory, 0, false, options).unpack(input);
}

Result<std::string> move_alloc_data(
    const std::string& from, const std::string& to, const std::vector<std::string>& tasks
) {
    const std::string former_from = fmt::format("{}/{}", from, env::kFormerTasksDir);
    const std::string former_to = fmt::format("{}/{}", to, env::kFormerTasksDir);
    std::string empty_tasks;
    for (const std::string& task : tasks) {
        if (!is_task_name(task)) {
            return bad_task(task);
        }
        const std::string target = to + "/" + task;
        NL_TRY_VOID(make_dir(target, 0755));
        NL_TRY_VOID(move_directory(former_from + "/" + task, target, "local"));
        NL_TRY_VOID(move_directory(from + "/" + task, target, "local"));
        if (!is_plain_directory(target + "/local")) {
            empty_tasks += fmt::format("{}\"{}\"", empty_tasks.empty() ? "" : ", ", task);
        }
    }
    NL_TRY_VOID(set_aside(former_from, former_to, tasks));
    NL_TRY(const bool has_lost_task, set_aside(from, former_to, tasks));
    NL_TRY_VOID(make_parents(to, "alloc/data", -1, -1));
    NL_TRY_VOID(move_directory(from + "/alloc", to + "/alloc", "data"));
    return has_lost_task ? empty_tasks : "";
}

Result<std::string> unpack_alloc_archive(
    const std::string& file,
    const std::string& alloc_dir,
    const std::vector<std::string>& tasks,
    std::uint64_t max_bytes
) {
    // A staging directory, so that a failure leaves no half of a disk behind.
    const std::string staging = alloc_dir + "/.migrating";
    std::error_code ignored;
    std::filesystem::remove_all(staging, ignored);
    Result<std::string> result = [&]() -> Result<std::string> {
        NL_TRY_VOID(make_dir(staging, 0700));
        const io::UniqueFd input(open(file.c_str(), O_RDONLY | O_CLOEXEC));
        if (!input) {
            return fail(ErrorCode::Unavailable, "{}", from_errno(file, errno).error().message);
        }
        NL_TRY_VOID(DiskUnpacker(staging, max_bytes, true).unpack(input.get()));
        return move_alloc_data(staging, alloc_dir, tasks);
    }();
    std::filesystem::remove_all(staging, ignored);
    if (!result) {
        // To the caller, NotFound means that the other node no longer has the disk.
        Error error = std::move(result.error());
        error.code = error.code == ErrorCode::NotFound ? ErrorCode::InvalidArgument : error.code;
        return std::unexpected(std::move(error));
    }
    // The other node deletes its copy once this one reports success.
    const io::UniqueFd directory(open(alloc_dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!directory || syncfs(directory.get()) != 0) {
        return from_errno(alloc_dir, errno);
    }
    return result;
}

}  // namespace nl::drivers
