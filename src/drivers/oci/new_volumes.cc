#include "drivers/oci/new_volumes.h"

#include "drivers/artifacts/copy.h"
#include "io/files.h"
#include "io/log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

namespace nl::drivers {
namespace {

/// Exists in a volume while its first files are being copied.
constexpr const char* kPopulatingMarker = ".nomad-lite-populating";
constexpr std::uint64_t kPopulatedFilesMax = 200'000;
/// Keeps the start of a task fast if its volume has a huge directory.
constexpr int kInspectedOwnersMax = 100;

bool is_owned_by_root(const std::string& path) {
    struct stat status{};
    return ::lstat(path.c_str(), &status) == 0 && status.st_uid == 0;
}

}  // namespace

bool volume_needs_owner(const std::string& volume) {
    if (!is_owned_by_root(volume)) {
        return false;
    }
    std::error_code error;
    std::filesystem::directory_iterator at(volume, error);
    for (int i = 0; !error && at != std::filesystem::end(at) && i < kInspectedOwnersMax; ++i) {
        if (is_owned_by_root(at->path())) {
            return false;
        }
        at.increment(error);
    }
    return !error;
}

void give_volume_to(const std::string& volume, const TaskUser& user) {
    if (user.uid != 0 && ::geteuid() == 0 && ::lchown(volume.c_str(), user.uid, user.gid) != 0) {
        io::log_warn("drivers", "cannot change the owner of {}: {}", volume, std::strerror(errno));
    }
}

Result<void> fill_volume(const std::string& volume, const std::function<Result<void>()>& copy) {
    NL_TRY(
        const int created,
        open_beneath(volume, kPopulatingMarker, O_RDONLY | O_CREAT | O_NONBLOCK, 0600)
    );
    const io::UniqueFd marker(created);
    const auto flush = [&]() -> Result<void> {
        return ::syncfs(marker.get()) == 0 ? Result<void>() : from_errno("sync " + volume, errno);
    };
    NL_TRY_VOID(flush());
    NL_TRY_VOID(copy());
    NL_TRY_VOID(flush());
    NL_TRY_VOID(io::remove_file(volume + "/" + kPopulatingMarker));
    // If a crash brought the marker back, the next start would overwrite the task's changes.
    return flush();
}

bool volume_needs_files(const std::string& volume) {
    std::error_code unreadable;
    return std::filesystem::is_empty(volume, unreadable) ||
           io::exists(volume + "/" + kPopulatingMarker);
}

Result<void> populate_volume(
    const std::string& volume,
    const std::string& task_dir,
    const std::string& source,
    const TaskUser& owner,
    const std::function<Result<void>()>& finish
) {
    NL_TRY(const int opened, open_beneath(task_dir, source, O_RDONLY | O_DIRECTORY, 0));
    const io::UniqueFd tree(opened);
    ExtractOptions options;
    options.limits.max_files = kPopulatedFilesMax;
    options.stop = [] { return std::optional<Error>(); };
    if (::geteuid() == 0) {
        options.uid = owner.uid;
        options.gid = owner.gid;
    }
    return fill_volume(volume, [&]() -> Result<void> {
        NL_TRY_VOID(copy_tree(tree, volume, "", options));
        give_volume_to(volume, owner);
        return finish();
    });
}

}  // namespace nl::drivers
