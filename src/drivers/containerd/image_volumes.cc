#include "drivers/containerd/image_volumes.h"

#include "drivers/files/directory_entries.h"
#include "drivers/files/task_paths.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <optional>
#include <set>
#include <utility>

namespace nl::drivers {
namespace {

constexpr int kImageDepthMax = 64;
constexpr int kImageLinksMax = 40;
constexpr std::size_t kImageCopyBytes = std::size_t{1} << 30;
constexpr int kImageDirectoryFlags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;

/// One directory in each of the layers that contribute to it, the uppermost first.
using MergedDirectory = std::vector<io::UniqueFd>;

struct MergedEntry {
    /// The directory in the uppermost layer that has the entry.
    int parent{};
    struct stat status{};
};

bool hides_lower_layers(const io::UniqueFd& directory) {
    char value = 0;
    return (::fgetxattr(directory.get(), "trusted.overlay.opaque", &value, 1) == 1 ||
            ::fgetxattr(directory.get(), "user.overlay.opaque", &value, 1) == 1) &&
           value == 'y';
}

/// A deleted entry is found too: overlayfs marks it with a character device.
std::optional<MergedEntry> find_merged(const MergedDirectory& directory, const std::string& name) {
    for (const io::UniqueFd& layer : directory) {
        MergedEntry entry{.parent = layer.get()};
        if (::fstatat(layer.get(), name.c_str(), &entry.status, AT_SYMLINK_NOFOLLOW) == 0) {
            return entry;
        }
    }
    return std::nullopt;
}

Result<MergedDirectory> open_merged(const MergedDirectory& parent, const std::string& name) {
    MergedDirectory out;
    for (const io::UniqueFd& layer : parent) {
        io::UniqueFd child(::openat(layer.get(), name.c_str(), kImageDirectoryFlags));
        if (!child && (errno == ENOTDIR || errno == ELOOP)) {
            break;
        }
        if (!child && errno != ENOENT) {
            return from_errno(name, errno);
        }
        if (child && hides_lower_layers(out.emplace_back(std::move(child)))) {
            break;
        }
    }
    return out;
}

std::string target_of_link(const MergedEntry& link, const std::string& name) {
    std::array<char, PATH_MAX> text{};
    const ssize_t size = ::readlinkat(link.parent, name.c_str(), text.data(), text.size());
    return {text.data(), size > 0 ? static_cast<std::size_t>(size) : 0};
}

/// Follows symlinks as the container would. The result is empty if there is no such directory.
Result<MergedDirectory> resolve_in_image(MergedDirectory root, std::string path) {
    std::vector<MergedDirectory> parents;
    parents.push_back(std::move(root));
    for (int links = 0; !path.empty();) {
        const std::string name = path.substr(0, path.find('/'));
        path.erase(0, name.size() + 1);
        if (name == ".." && parents.size() > 1) {
            parents.pop_back();
        }
        if (name.empty() || name == "." || name == "..") {
            continue;
        }
        const auto entry = find_merged(parents.back(), name);
        if (entry && S_ISLNK(entry->status.st_mode) && ++links <= kImageLinksMax) {
            path = fmt::format("{}/{}", target_of_link(*entry, name), path);
            parents.resize(path.starts_with('/') ? 1 : parents.size());
        } else {
            NL_TRY(MergedDirectory child, open_merged(parents.back(), name));
            parents.push_back(std::move(child));
        }
    }
    return std::move(parents.back());
}

Result<void> copy_attributes(int to, const struct stat& from, const std::string& name) {
    // A job must not be able to create set-user-ID programs on the node.
    const mode_t allowed = S_ISDIR(from.st_mode) ? 03777 : 0777;
    const std::array<timespec, 2> times{from.st_atim, from.st_mtim};
    if ((::geteuid() == 0 && ::fchown(to, from.st_uid, from.st_gid) != 0) ||
        ::fchmod(to, from.st_mode & allowed) != 0 || ::futimens(to, times.data()) != 0) {
        return from_errno(name, errno);
    }
    return {};
}

Result<void> copy_image_file(const MergedEntry& file, const std::string& name, int to) {
    const io::UniqueFd source(::openat(file.parent, name.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC)
    );
    const io::UniqueFd copy(
        source ? ::openat(to, name.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1
    );
    ssize_t count = copy ? 1 : -1;
    while (count > 0) {
        count = ::sendfile(copy.get(), source.get(), nullptr, kImageCopyBytes);
    }
    if (count < 0) {
        return from_errno(name, errno);
    }
    return copy_attributes(copy.get(), file.status, name);
}

Result<void> copy_image_link(const MergedEntry& link, const std::string& name, int to) {
    const struct stat& status = link.status;
    if (::symlinkat(target_of_link(link, name).c_str(), to, name.c_str()) != 0 ||
        (::geteuid() == 0 &&
         ::fchownat(to, name.c_str(), status.st_uid, status.st_gid, AT_SYMLINK_NOFOLLOW) != 0)) {
        return from_errno(name, errno);
    }
    return {};
}

// NOLINTNEXTLINE(misc-no-recursion): bounded by kImageDepthMax
Result<void> copy_merged(const MergedDirectory& from, const std::string& own, int to, int depth) {
    if (depth > kImageDepthMax) {
        return fail(
            ErrorCode::TooLarge, "{} is more than {} directories deep", own, kImageDepthMax
        );
    }
    std::set<std::string> names;
    for (const io::UniqueFd& layer : from) {
        for_each_entry(layer.get(), [&](std::string_view name) { names.emplace(name); });
    }
    for (const std::string& name : names) {
        const MergedEntry entry = find_merged(from, name).value_or(MergedEntry{});
        if (S_ISDIR(entry.status.st_mode)) {
            NL_TRY(const MergedDirectory child, open_merged(from, name));
            const bool exists = ::mkdirat(to, name.c_str(), 0700) == 0 || errno == EEXIST;
            const io::UniqueFd copy(exists ? ::openat(to, name.c_str(), kImageDirectoryFlags) : -1);
            if (!copy) {
                return from_errno(name, errno);
            }
            NL_TRY_VOID(copy_merged(child, name, copy.get(), depth + 1));
        } else if (S_ISREG(entry.status.st_mode) || S_ISLNK(entry.status.st_mode)) {
            // An interrupted copy may have left a part of it.
            ::unlinkat(to, name.c_str(), 0);
            const auto copy = S_ISREG(entry.status.st_mode) ? copy_image_file : copy_image_link;
            NL_TRY_VOID(copy(entry, name, to));
        }
    }
    struct stat status{};
    return from.empty() || ::fstat(from.front().get(), &status) != 0
               ? Result<void>()
               : copy_attributes(to, status, own);
}

}  // namespace

Result<void> copy_from_image(
    const std::vector<std::string>& layers, const std::string& path, const std::string& volume
) {
    MergedDirectory root;
    for (const std::string& layer : layers) {
        if (!root.emplace_back(::open(layer.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC))) {
            return from_errno(layer, errno);
        }
    }
    NL_TRY(const MergedDirectory from, resolve_in_image(std::move(root), path));
    const io::UniqueFd to(::open(volume.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!to) {
        return from_errno(volume, errno);
    }
    return copy_merged(from, path, to.get(), 0);
}

}  // namespace nl::drivers
