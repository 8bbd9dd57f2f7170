// How allocation directories go: what was mounted in them at once, the files when the node has a
// quiet moment. And how large they are until then. On the slow loop.
#include "drivers/files/directory_entries.h"
#include "drivers/files/task_files.h"
#include "drivers/files/upload_overlay.h"
#include "drivers/files/uploaded_files.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/unique_fd.h"
#include "supervisor/log_hold.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>
#include <utility>

namespace nl::drivers {
namespace {

/// What one measuring looks at, at most: beyond it the allocation is over any limit anyway.
constexpr std::size_t kMaxEntries = 2'000'000;
constexpr std::size_t kMaxDepth = 256;
/// Directories of allocations that wait for their removal at most; beyond it some go at once.
constexpr std::size_t kRemovedMax = 4096;
/// What the names of removed directories begin with until their files are gone.
constexpr std::string_view kGrave = ".removed-";
constexpr int kRemoveAtOnce = 64;
constexpr Duration kRemoveAfter = milliseconds(200);
constexpr Duration kLookForQuiet = milliseconds(50);
constexpr Duration kUploadExpiryInterval = seconds(15);

std::int64_t measure(
    int directory, dev_t device, std::size_t depth, std::size_t& entries, std::set<ino_t>& skipped
) {
    std::int64_t bytes = 0;
    for_each_entry(directory, [&](std::string_view name) {
        // Logs that wait for their receiver are the node's matter, not the task's. So are the
        // files of former tasks, which would otherwise make a renamed task exceed its limit.
        if ((depth == 0 && (name == supervisor::kUnsentDir || name == supervisor::kLogTimesDir ||
                            name == env::kFormerTasksDir)) ||
            ++entries > kMaxEntries) {
            return;
        }
        struct stat at{};
        if (fstatat(directory, name.data(), &at, AT_SYMLINK_NOFOLLOW) != 0 || at.st_dev != device) {
            return;
        }
        if (S_ISDIR(at.st_mode) ? skipped.contains(at.st_ino)
                                : at.st_nlink > 1 && !skipped.insert(at.st_ino).second) {
            return;
        }
        bytes += static_cast<std::int64_t>(at.st_blocks) * 512;
        if (S_ISDIR(at.st_mode) && depth < kMaxDepth) {
            const io::UniqueFd below(
                openat(directory, name.data(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
            );
            bytes += below ? measure(below.get(), device, depth + 1, entries, skipped) : 0;
        }
    });
    return bytes;
}

}  // namespace

DiskTaskFiles::Answer DiskTaskFiles::run(const env::MeasureAlloc& work) {
    const io::UniqueFd fd(
        ::open(alloc_dir(work.alloc).c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
    );
    struct stat at{};
    if (!fd || fstat(fd.get(), &at) != 0) {
        return from_errno(alloc_dir(work.alloc), errno);
    }
    std::size_t entries = 0;
    // The inodes that are not counted, or not again: a file with several names counts once.
    std::set<ino_t> skipped;
    // Logs have limits of their own.
    struct stat logs{};
    if (fstatat(fd.get(), "alloc/logs", &logs, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(logs.st_mode)) {
        skipped.insert(logs.st_ino);
    }
    std::int64_t bytes = measure(fd.get(), at.st_dev, 0, entries, skipped);
    if (const io::UniqueFd overlay = open_upload_overlay(alloc_dir(work.alloc));
        overlay && fstat(overlay.get(), &at) == 0) {
        bytes += measure(overlay.get(), at.st_dev, 1, entries, skipped);
    }
    return std::to_string(bytes);
}

void DiskTaskFiles::expire_uploads() {
    delete_unused_uploads(options_.root);
    slow_.run_at(io::now() + kUploadExpiryInterval, [this] { expire_uploads(); });
}

void DiskTaskFiles::release(const Uuid& alloc) {
    if (io::UniqueFd overlay = unmount_upload(alloc_dir(alloc))) {
        slow_.must_post([last = std::make_shared<io::UniqueFd>(std::move(overlay))] {});
    }
    std::set<std::string> secrets;
    bool mounted = false;
    {
        const std::scoped_lock lock(mutex_);
        mounted = mounted_.erase(alloc) > 0;
        if (const auto at = secrets_.find(alloc); at != secrets_.end()) {
            secrets = std::move(at->second);
            secrets_.erase(at);
        }
    }
    if (mounted) {
        for (const std::string& point : mounts_below(alloc_dir(alloc))) {
            umount2(point.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW);
        }
    }
    for (const std::string& task : secrets) {
        const std::string own = secrets_of(alloc, task);
        if (mounted) {
            umount2(own.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW);
        }
        std::error_code error;
        std::filesystem::remove_all(own, error);
    }
}

DiskTaskFiles::Answer DiskTaskFiles::run(const env::ReleaseAllocDir& work) {
    if (options_.cancel_fetches) {
        options_.cancel_fetches(work.alloc);
    }
    release(work.alloc);
    delete_uploaded_files(alloc_dir(work.alloc));
    if (is_task_name(work.succeeded_task)) {
        delete_unchanged_copies(alloc_dir(work.alloc));
        delete_temporary_files(alloc_dir(work.alloc), work.succeeded_task);
    }
    return Bytes{};
}

DiskTaskFiles::Answer DiskTaskFiles::run(const env::RemoveAllocDir& work) {
    if (options_.cancel_fetches) {
        options_.cancel_fetches(work.alloc);
    }
    release(work.alloc);
    if (options_.keep_logs) {
        options_.keep_logs(work.alloc);
    }
    // Out of everybody's sight at once. The files themselves go when the node has a quiet moment: a
    // file system that has just removed thousands of them makes new ones slowly.
    const std::string grave = fmt::format("{}/{}{}", options_.root, kGrave, work.alloc.str());
    if (rename(alloc_dir(work.alloc).c_str(), grave.c_str()) != 0) {
        return errno == ENOENT ? Answer(Bytes{}) : remove_tree(alloc_dir(work.alloc));
    }
    removed_.push_back(grave);
    if (removed_.size() > kRemovedMax && !ending_) {
        remove_some();
    } else if (removed_.size() == 1) {
        slow_.run_at(io::now() + kRemoveAfter, [this] { remove_when_quiet(); });
    }
    return Bytes{};
}

void DiskTaskFiles::remove_all_but(std::set<Uuid> keep) {
    // What is there is looked at in order with the making of directories: an allocation that comes
    // after this call is not in `keep`, and is not to be taken for one that was forgotten.
    loop_.must_post([this, keep = std::move(keep)] {
        // HashiCorp Nomad's own record of this node: who goes back to it needs its allocations.
        const bool nomads = io::exists(options_.data_dir + "/client/state.db");
        std::vector<Uuid> forgotten;
        std::vector<std::string> graves;
        const auto names = io::list_directory(options_.root);
        for (const std::string& name : names ? *names : std::vector<std::string>{}) {
            const auto id = Uuid::parse(name);
            if (id && !keep.contains(*id)) {
                if (!nomads) {
                    forgotten.push_back(*id);
                }
            } else if (name.starts_with(kGrave)) {
                graves.push_back(options_.root + "/" + name);
            }
        }
        std::vector<Uuid> released;
        {
            const std::scoped_lock lock(mutex_);
            for (const auto& [id, tasks] : secrets_) {
                if (!keep.contains(id)) {
                    released.push_back(id);
                }
            }
        }
        slow_.must_post([this,
                         forgotten = std::move(forgotten),
                         graves = std::move(graves),
                         released = std::move(released)] {
            const std::set<std::string> known(removed_.begin(), removed_.end());
            for (const std::string& grave : graves) {
                if (!known.contains(grave)) {
                    // An earlier run of the agent did not come to it.
                    removed_.push_back(grave);
                }
            }
            if (known.empty() && !removed_.empty()) {
                slow_.run_at(io::now() + kRemoveAfter, [this] { remove_when_quiet(); });
            }
            for (const Uuid& id : forgotten) {
                static_cast<void>(run(env::RemoveAllocDir{id}));
            }
            for (const Uuid& id : released) {
                release(id);
            }
        });
    });
}

DiskTaskFiles::Answer DiskTaskFiles::remove_tree(const std::string& path) {
    std::error_code error;
    // remove_all never follows links, so what a task linked to stays.
    std::filesystem::remove_all(path, error);
    if (error) {
        return fail(ErrorCode::Unavailable, "{} cannot be removed: {}", path, error.message());
    }
    return Bytes{};
}

void DiskTaskFiles::remove_some() {
    // Each item of an array has a copy of the upload, which may be thousands of files.
    const Instant enough = io::now() + kRemoveAfter;
    for (int i = 0; i < kRemoveAtOnce && !removed_.empty() && io::now() < enough; ++i) {
        static_cast<void>(remove_tree(removed_.front()));
        removed_.pop_front();
    }
}

void DiskTaskFiles::remove_when_quiet() {
    const std::uint64_t made = made_;
    if (std::exchange(made_seen_, made) == made) {
        remove_some();
    }
    if (!removed_.empty()) {
        slow_.run_at(io::now() + kLookForQuiet, [this] { remove_when_quiet(); });
    }
}

}  // namespace nl::drivers
