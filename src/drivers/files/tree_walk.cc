#include "drivers/files/tree_walk.h"

#include "base/strings.h"
#include "drivers/files/confined_open.h"
#include "io/files.h"

#include <fcntl.h>
#include <linux/limits.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

namespace nl::drivers {
namespace {

using protocol::VolumeFile;

/// The target's own policy sets this attribute.
constexpr std::string_view kSelinuxAttribute = "security.selinux";

Result<StringMap> read_extended_attributes(const std::string& file, const std::string& path) {
    StringMap out;
    const ssize_t needed = ::llistxattr(file.c_str(), nullptr, 0);
    if (needed == 0 || (needed < 0 && errno == ENOTSUP)) {
        return out;
    }
    std::string names(XATTR_LIST_MAX, '\0');
    const ssize_t length = ::llistxattr(file.c_str(), names.data(), names.size());
    if (length < 0) {
        return tree_error("list the extended attributes of", path);
    }
    names.resize(static_cast<std::size_t>(length));
    for (const std::string_view part : strings::split(names, std::string_view("\0", 1))) {
        const std::string name(part);
        if (name.empty() || name == kSelinuxAttribute) {
            continue;
        }
        std::string value(XATTR_SIZE_MAX, '\0');
        const ssize_t size = ::lgetxattr(file.c_str(), name.c_str(), value.data(), value.size());
        if (size >= 0) {
            out[name] = value.substr(0, static_cast<std::size_t>(size));
        } else if (errno != ENODATA) {
            return tree_error("read an extended attribute of", path);
        }
    }
    return out;
}

}  // namespace

std::string descriptor_path(const io::UniqueFd& file) {
    return fmt::format("/proc/self/fd/{}", file.get());
}

std::unexpected<Error> tree_error(std::string_view action, const std::string& path) {
    const int number = errno;
    const bool vanished = number == ENOENT || number == ENOTDIR || number == ELOOP;
    return fail(
        vanished ? ErrorCode::NotFound : ErrorCode::FailedPrecondition,
        "cannot {} \"/{}\": {}",
        action,
        path,
        std::strerror(number)  // NOLINT(concurrency-mt-unsafe): glibc's is thread-safe.
    );
}

Result<io::UniqueFd> open_tree_root(const std::string& root) {
    const int fd = ::open(root.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        // NOLINTNEXTLINE(concurrency-mt-unsafe): glibc's is thread-safe.
        return fail(
            ErrorCode::FailedPrecondition, "cannot open {}: {}", root, std::strerror(errno)
        );
    }
    return io::UniqueFd(fd);
}

Result<io::UniqueFd> open_in_tree(const io::UniqueFd& root, const std::string& path, int flags) {
    // Without O_NONBLOCK, a file that a task has just replaced with a FIFO would block forever.
    const int fd = open_confined(
        root.get(),
        path.empty() ? "." : path,
        flags | O_NONBLOCK,
        0,
        Confinement::BeneathWithoutLinks
    );
    if (fd < 0) {
        return tree_error("open", path);
    }
    io::UniqueFd opened(fd);
    struct stat info{};
    if ((flags & O_DIRECTORY) == 0 && (::fstat(fd, &info) != 0 || !S_ISREG(info.st_mode))) {
        return fail(ErrorCode::NotFound, "\"/{}\" is not a regular file", path);
    }
    return opened;
}

Result<TreeEntry> find_in_tree(const io::UniqueFd& root, const std::string& path) {
    const std::size_t slash = path.rfind('/');
    const bool is_nested = slash != std::string::npos;
    const std::string name = is_nested ? path.substr(slash + 1) : path;
    if (name == ".." || name == "." || (name.empty() && is_nested)) {
        return fail(ErrorCode::InvalidArgument, "invalid path \"{}\"", path);
    }
    NL_TRY(
        io::UniqueFd directory,
        open_in_tree(root, is_nested ? path.substr(0, slash) : "", O_RDONLY | O_DIRECTORY)
    );
    return TreeEntry{std::move(directory), name.empty() ? "." : name};
}

bool is_walked_before(std::string_view a, std::string_view b) {
    const auto rank = [](char c) { return c == '/' ? 0 : static_cast<unsigned char>(c); };
    return std::ranges::lexicographical_compare(a, b, {}, rank, rank);
}

// NOLINTNEXTLINE(misc-no-recursion): bounded by PATH_MAX, beyond which opening fails.
Result<bool> walk_tree(
    const io::UniqueFd& root,
    const std::string& path,
    const std::string& from,
    const TreeVisitor& visit
) {
    const std::string prefix = path.empty() ? "" : path + "/";
    if (!is_walked_before(path, from)) {
        NL_TRY(const bool continues, visit(path));
        if (!continues) {
            return false;
        }
    } else if (!from.starts_with(prefix)) {
        return true;
    }
    std::vector<std::string> names;
    if (const auto directory = open_in_tree(root, path, O_RDONLY | O_DIRECTORY)) {
        NL_TRY(names, io::list_directory(descriptor_path(*directory)));
    } else if (!has_vanished(directory)) {
        return std::unexpected(directory.error());
    }
    for (const std::string& name : names) {
        NL_TRY(const bool continues, walk_tree(root, prefix + name, from, visit));
        if (!continues) {
            return false;
        }
    }
    return true;
}

Result<VolumeFile> describe_tree_entry(const std::string& location, const std::string& path) {
    struct stat info{};
    if (::lstat(location.c_str(), &info) != 0) {
        return tree_error("stat", path);
    }
    VolumeFile out{
        .path = path,
        .mode = info.st_mode,
        .uid = info.st_uid,
        .gid = info.st_gid,
        .size = S_ISREG(info.st_mode) ? info.st_size : 0,
        .modified_seconds = info.st_mtim.tv_sec,
        .modified_nanoseconds = info.st_mtim.tv_nsec,
        .device = S_ISCHR(info.st_mode) || S_ISBLK(info.st_mode) ? info.st_rdev : 0
    };
    if (S_ISREG(info.st_mode) && info.st_nlink > 1) {
        out.link_key = fmt::format("{}-{}", info.st_dev, info.st_ino);
    }
    if (S_ISLNK(info.st_mode)) {
        std::error_code error;
        out.symlink_target = std::filesystem::read_symlink(location, error);
        if (error) {
            errno = error.value() == EINVAL ? ENOENT : error.value();
            return tree_error("read the link", path);
        }
    }
    NL_TRY(out.attributes, read_extended_attributes(location, path));
    return out;
}

Result<void> set_tree_metadata(const std::string& path, const VolumeFile& file) {
    NL_TRY(VolumeFile found, describe_tree_entry(path, file.path));
    if (found.uid != file.uid || found.gid != file.gid) {
        if (::lchown(path.c_str(), static_cast<uid_t>(file.uid), static_cast<gid_t>(file.gid)) !=
            0) {
            return tree_error("set the owner of", file.path);
        }
        // That has cleared the set-user-ID bit and file capabilities.
        NL_TRY(found, describe_tree_entry(path, file.path));
    }
    for (const auto& [name, value] : found.attributes) {
        if (!file.attributes.contains(name) && ::lremovexattr(path.c_str(), name.c_str()) != 0) {
            return tree_error("remove an extended attribute of", file.path);
        }
    }
    const bool attributes_differ = found.attributes != file.attributes;
    for (const auto& [name, value] : file.attributes) {
        if (attributes_differ &&
            ::lsetxattr(path.c_str(), name.c_str(), value.data(), value.size(), 0) != 0) {
            return tree_error(fmt::format("set the extended attribute {} of", name), file.path);
        }
    }
    // Setting an access control list changes the mode, too.
    if (!S_ISLNK(file.mode) && (found.mode != file.mode || attributes_differ) &&
        ::chmod(path.c_str(), static_cast<mode_t>(file.mode & ALLPERMS)) != 0) {
        return tree_error("set the mode of", file.path);
    }
    const std::array<timespec, 2> times{
        timespec{0, UTIME_OMIT}, timespec{file.modified_seconds, file.modified_nanoseconds}
    };
    if ((found.modified_seconds != file.modified_seconds ||
         found.modified_nanoseconds != file.modified_nanoseconds) &&
        ::utimensat(AT_FDCWD, path.c_str(), times.data(), AT_SYMLINK_NOFOLLOW) != 0) {
        return tree_error("set the time of", file.path);
    }
    return {};
}

}  // namespace nl::drivers
