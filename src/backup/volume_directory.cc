#include "backup/volume_directory.h"

#include "backup/confined_directory.h"
#include "base/strings.h"
#include "io/files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <sstream>
#include <vector>

namespace nl::backup {
namespace {

/// A dump that is older than its backup by more than this was not written for that backup.
constexpr Duration kDumpAgeMax = hours(1);

std::unexpected<Error> volume_io_error(std::string_view what, const std::string& path) {
    return fail(ErrorCode::Unavailable, "cannot {} {}: {}", what, path, std::strerror(errno));
}

Result<std::vector<std::string>> volume_content(const std::string& directory) {
    NL_TRY(auto names, io::list_directory(directory));
    std::erase_if(names, std::not_fn(is_volume_content));
    return names;
}

Result<void> move_volume_content(const std::string& from, const std::string& to) {
    NL_TRY(const auto names, volume_content(from));
    for (const std::string& name : names) {
        const std::string source = fmt::format("{}/{}", from, name);
        if (std::rename(source.c_str(), fmt::format("{}/{}", to, name).c_str()) != 0) {
            return volume_io_error("move", source);
        }
    }
    return {};
}

Result<void> sync_volume(const std::string& path) {
    const int descriptor = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    Result<void> out;
    if (descriptor < 0 || ::syncfs(descriptor) != 0) {
        out = volume_io_error("sync the filesystem of", path);
    }
    if (descriptor >= 0) {
        ::close(descriptor);
    }
    return out;
}

/// Rejects nested mounts, because clearing the volume would also empty them.
Result<void> check_no_mounts_in(const std::string& path) {
    constexpr std::size_t kMountPointField = 4;
    NL_TRY(const std::string table, io::read_file("/proc/self/mountinfo"));
    const std::string below = strings::replace_all(path, " ", "\\040") + (path == "/" ? "" : "/");
    for (const std::string_view line : strings::split(table, "\n")) {
        const auto fields = strings::split(line, " ");
        if (fields.size() > kMountPointField && fields[kMountPointField].starts_with(below)) {
            return fail(
                ErrorCode::InvalidArgument,
                "{} is mounted inside the volume: unmount it, or restore into another volume",
                fields[kMountPointField]
            );
        }
    }
    return {};
}

/// Moves the volume's contents to the empty directory `old`, then moves those of `fresh` in.
Result<void> swap_volume_content(
    const std::string& volume, const std::string& fresh, const std::string& old
) {
    Result<void> moved = move_volume_content(volume, old);
    Result<void> undone;
    if (moved) {
        moved = move_volume_content(fresh, volume);
        undone = moved ? undone : move_volume_content(volume, fresh);
    }
    if (!moved && !(undone && move_volume_content(old, volume))) {
        return fail(
            ErrorCode::Corruption,
            "{}; the volume's previous contents are in {}",
            moved.error().message,
            old
        );
    }
    return moved;
}

/// Moves what this restore and interrupted ones have set aside in `work` to `kept`.
Result<void> keep_old_content(const std::string& work, const std::string& kept) {
    std::error_code error;
    // A task may have planted a link.
    if (!std::filesystem::is_directory(std::filesystem::symlink_status(kept, error))) {
        std::filesystem::remove(kept, error);
        if (::mkdir(kept.c_str(), S_IRWXU) != 0) {
            return volume_io_error("create", kept);
        }
    }
    return move_volume_content(work, kept);
}

}  // namespace

bool is_volume_content(std::string_view name) {
    return name != kRestoreDirectory && name != kKeptFilesDirectory && name != "lost+found";
}

bool has_fresh_dump(const std::string& directory, const char* name, WallTime backup_time) {
    const auto files = ConfinedDirectory::open(directory);
    const auto time = files ? files->modify_time(name) : std::nullopt;
    return time && *time + kDumpAgeMax >= backup_time;
}

Result<VolumeDirectory> inspect_volume_directory(
    const std::string& path, const std::string& store
) {
    std::error_code error;
    VolumeDirectory out;
    out.path = std::filesystem::canonical(path, error).string();
    struct stat info{};
    if (error || ::stat(out.path.c_str(), &info) != 0 || !S_ISDIR(info.st_mode)) {
        return fail(ErrorCode::InvalidArgument, "the volume's path {} is not a directory", path);
    }
    const std::string kept = std::filesystem::canonical(store, error).string() + "/";
    if (!store.empty() && kept.starts_with(out.path == "/" ? out.path : out.path + "/")) {
        return fail(
            ErrorCode::InvalidArgument, "the backup store {} must not be inside the volume", store
        );
    }
    NL_TRY(const auto names, volume_content(out.path));
    out.empty = names.empty();
    out.root = fmt::format("{}:{}:{:o}", info.st_uid, info.st_gid, info.st_mode & ALLPERMS);
    return out;
}

Result<void> set_volume_root(const std::string& path, const std::string& root) {
    std::istringstream fields(root);
    uid_t uid = 0;
    gid_t gid = 0;
    mode_t mode = 0;
    char colon = 0;
    if (!(fields >> uid >> colon >> gid >> colon >> std::oct >> mode)) {
        return {};
    }
    // Ignore EPERM, as restic does when it may not change ownership.
    if ((::chown(path.c_str(), uid, gid) != 0 || ::chmod(path.c_str(), mode) != 0) &&
        errno != EPERM) {
        return volume_io_error("set the owner and mode of", path);
    }
    return {};
}

Result<std::string> replace_volume_content(
    const VolumeDirectory& volume,
    const std::string& root,
    const std::function<Result<void>(const std::string& directory)>& fill,
    const std::function<bool()>& keeps_old
) {
    NL_TRY_VOID(check_no_mounts_in(volume.path));
    const std::string work = fmt::format("{}/{}", volume.path, kRestoreDirectory);
    const std::string fresh = work + "/new";
    // An interrupted restore may have left some of the volume's files in an `old-*` directory.
    std::string old = work + "/old-XXXXXX";
    std::error_code error;
    const bool is_left =
        std::filesystem::is_directory(std::filesystem::symlink_status(work, error));
    std::filesystem::remove_all(is_left ? fresh : work, error);
    if ((!is_left && ::mkdir(work.c_str(), S_IRWXU) != 0) || ::mkdir(fresh.c_str(), S_IRWXU) != 0 ||
        ::mkdtemp(old.data()) == nullptr) {
        return volume_io_error("create a directory in", work);
    }
    Result<void> done = fill(fresh);
    done = done ? sync_volume(volume.path) : done;
    done = done ? swap_volume_content(volume.path, fresh, old) : done;
    std::filesystem::remove_all(fresh, error);
    std::string kept;
    if (done && keeps_old && keeps_old()) {
        const std::string parent = fmt::format("{}/{}", volume.path, kKeptFilesDirectory);
        kept = keep_old_content(work, parent) ? parent + old.substr(work.size()) : old;
    } else if (done) {
        std::filesystem::remove_all(work, error);
    }
    // These directories are removed only if they are empty.
    ::rmdir(old.c_str());
    ::rmdir(work.c_str());
    NL_TRY_VOID(done);
    NL_TRY_VOID(set_volume_root(volume.path, root));
    NL_TRY_VOID(sync_volume(volume.path));
    return kept;
}

}  // namespace nl::backup
