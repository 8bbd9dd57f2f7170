#include "drivers/files/upload_overlay.h"

#include "crypto/hash.h"
#include "drivers/files/file_times.h"
#include "drivers/files/task_paths.h"
#include "io/files.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include <chrono>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <thread>

namespace nl::drivers {
namespace {

namespace fs = std::filesystem;

/// In the root of the allocations, with a directory for each upload.
constexpr const char* kSharedUploads = "/.uploads/";
/// The upload's lock. Each of its users has a hard link to it, so its link count counts them, and
/// its change time says when the last one left.
constexpr const char* kUploadUsers = "/.upload-users";
/// The unpacked upload, or an empty file if the items need copies.
constexpr const char* kUploadTree = "/files";
/// The same, while it is unpacked or deleted.
constexpr const char* kPartialUploadTree = "/partial";
/// In an allocation: the kernel's work directory, and a symlink to the mount point.
constexpr const char* kOverlayWork = "/.upload-work";
constexpr const char* kOverlayLink = "/.upload-overlay";
/// In an allocation: a symlink to the unpacked upload.
constexpr const char* kOverlayLowerLink = "/.upload-lower";

/// Copying less costs no more than the sync that unmounting an overlay causes.
constexpr std::uintmax_t kSharedUploadBytesMin = 1 << 20;
constexpr std::uintmax_t kSharedUploadBytesPerFile = 4096;
constexpr std::time_t kUnusedUploadSeconds = 30;
constexpr std::chrono::milliseconds kUploadLockPollInterval{20};

io::UniqueFd open_overlay_directory(const std::string& path) {
    return io::UniqueFd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
}

std::string overlay_fd_path(const io::UniqueFd& fd) {
    return fmt::format("/proc/self/fd/{}", fd.get());
}

bool mount_overlay_of(const std::string& tree, const SharedUpload& upload) {
    ::mkdir((upload.alloc_dir + kOverlayWork).c_str(), 0700);
    const io::UniqueFd lower = open_overlay_directory(tree);
    const io::UniqueFd upper = open_overlay_directory(upload.directory);
    const io::UniqueFd work = open_overlay_directory(upload.alloc_dir + kOverlayWork);
    // Uploaded directories can be renamed, a changed file is whole without the lower layer, and
    // that layer may be another copy after a reboot.
    const std::string options = fmt::format(
        "lowerdir={},upperdir={},workdir={},redirect_dir=on,metacopy=off,index=off",
        overlay_fd_path(lower),
        overlay_fd_path(upper),
        overlay_fd_path(work)
    );
    return lower && upper && work &&
           ::mount(
               "overlay",
               overlay_fd_path(upper).c_str(),
               "overlay",
               MS_NODEV | MS_NOSUID,
               options.c_str()
           ) == 0;
}

bool is_worth_sharing(const std::string& tree) {
    std::uintmax_t bytes = 0;
    std::error_code error;
    for (fs::recursive_directory_iterator at(tree, error); !error && at != fs::end(at);
         at.increment(error)) {
        std::error_code ignored;
        bytes +=
            kSharedUploadBytesPerFile + (at->is_regular_file(ignored) ? at->file_size(ignored) : 0);
    }
    return bytes >= kSharedUploadBytesMin;
}

/// The caller holds the lock of `entry`.
Result<void> unpack_shared_upload(const std::string& entry, const SharedUpload& upload) {
    const std::string partial = entry + kPartialUploadTree;
    const std::string tree = entry + kUploadTree;
    std::error_code ignored;
    fs::remove_all(partial, ignored);
    NL_TRY_VOID(make_dir(partial, 0755));
    const Result<void> unpacked = upload.unpack(partial);
    if (unpacked && is_worth_sharing(partial)) {
        if (mount_overlay_of(partial, upload) &&
            ::umount2(upload.directory.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW) == 0) {
            return ::rename(partial.c_str(), tree.c_str()) == 0 ? Result<void>()
                                                                : from_errno(tree, errno);
        }
    }
    fs::remove_all(partial, ignored);
    return unpacked ? io::write_file_atomic(tree, "") : unpacked;
}

bool is_unchanged_copy(const fs::path& copy, const fs::path& original) {
    struct stat a{};
    struct stat b{};
    const bool looks_unchanged = ::lstat(copy.c_str(), &a) == 0 && S_ISREG(a.st_mode) &&
                                 ::lstat(original.c_str(), &b) == 0 && a.st_mode == b.st_mode &&
                                 a.st_size == b.st_size &&
                                 modification_time(a) == modification_time(b);
    if (!looks_unchanged) {
        return false;
    }
    // A program can set the time back.
    constexpr std::size_t kChunkBytes = 64 << 10;
    std::ifstream first(copy, std::ios::binary);
    std::ifstream second(original, std::ios::binary);
    std::string left(kChunkBytes, '\0');
    std::string right(kChunkBytes, '\0');
    while (first && second && left == right) {
        first.read(left.data(), std::ssize(left));
        second.read(right.data(), std::ssize(right));
    }
    return first.eof() && second.eof() && left == right;
}

}  // namespace

Result<bool> mount_upload(const SharedUpload& upload) {
    if (open_upload_overlay(upload.alloc_dir)) {
        return true;
    }
    // The files are not synced, so those of an earlier boot may be incomplete.
    const auto boot = io::read_file("/proc/sys/kernel/random/boot_id");
    if (!boot || ::geteuid() != 0) {
        return false;
    }
    const std::string entry = fs::path(upload.alloc_dir).parent_path().string() + kSharedUploads +
                              hex_encode(crypto::sha256(*boot + upload.key));
    NL_TRY_VOID(io::make_directories(entry, 0700));
    const std::string users = entry + kUploadUsers;
    const io::UniqueFd lock(::open(users.c_str(), O_RDONLY | O_CREAT | O_CLOEXEC, 0600));
    while (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK) {
            return false;
        }
        if (const auto stopped = upload.stop()) {
            return std::unexpected(*stopped);
        }
        std::this_thread::sleep_for(kUploadLockPollInterval);
    }
    const std::string own = upload.alloc_dir + kUploadUsers;
    ::unlink(own.c_str());
    // This fails if the upload was deleted during the wait.
    if (::linkat(
            AT_FDCWD, overlay_fd_path(lock).c_str(), AT_FDCWD, own.c_str(), AT_SYMLINK_FOLLOW
        ) != 0) {
        return false;
    }
    if (!io::exists(entry + kUploadTree)) {
        NL_TRY_VOID(unpack_shared_upload(entry, upload));
    }
    std::error_code ignored;
    if (!fs::is_directory(entry + kUploadTree, ignored)) {
        return false;
    }
    const std::string link = upload.alloc_dir + kOverlayLink;
    if (::symlink(upload.directory.c_str(), link.c_str()) != 0 && errno != EEXIST) {
        return from_errno(link, errno);
    }
    fs::remove(upload.alloc_dir + kOverlayLowerLink, ignored);
    fs::create_symlink(entry + kUploadTree, upload.alloc_dir + kOverlayLowerLink, ignored);
    return mount_overlay_of(entry + kUploadTree, upload) ? Result<bool>(true)
                                                         : from_errno(upload.directory, errno);
}

bool uses_upload_overlay(const std::string& alloc_dir) {
    std::error_code ignored;
    return fs::is_symlink(alloc_dir + kOverlayLink, ignored);
}

io::UniqueFd open_upload_overlay(const std::string& alloc_dir) {
    std::error_code error;
    const std::string path = fs::read_symlink(alloc_dir + kOverlayLink, error);
    io::UniqueFd overlay = error ? io::UniqueFd() : open_overlay_directory(path);
    struct stat inside{};
    struct stat outside{};
    const bool is_mounted = overlay && ::fstat(overlay.get(), &inside) == 0 &&
                            ::stat(alloc_dir.c_str(), &outside) == 0 &&
                            inside.st_dev != outside.st_dev;
    return is_mounted ? std::move(overlay) : io::UniqueFd();
}

io::UniqueFd unmount_upload(const std::string& alloc_dir) {
    io::UniqueFd overlay = open_upload_overlay(alloc_dir);
    if (overlay) {
        ::umount2(overlay_fd_path(overlay).c_str(), MNT_DETACH);
    }
    ::unlink((alloc_dir + kUploadUsers).c_str());
    return overlay;
}

void delete_unchanged_copies(const std::string& alloc_dir) {
    std::error_code error;
    const fs::path lower = fs::read_symlink(alloc_dir + kOverlayLowerLink, error);
    const fs::path upper = fs::read_symlink(alloc_dir + kOverlayLink, error);
    if (lower.empty() || upper.empty() || open_upload_overlay(alloc_dir)) {
        return;
    }
    for (fs::recursive_directory_iterator at(upper, error); !error && at != fs::end(at);
         at.increment(error)) {
        if (is_unchanged_copy(at->path(), lower / at->path().lexically_relative(upper))) {
            ::unlink(at->path().c_str());
        }
    }
    fs::remove(alloc_dir + kOverlayLowerLink, error);
}

void delete_unused_uploads(const std::string& alloc_root) {
    const std::string root = alloc_root + kSharedUploads;
    for (const std::string& name : io::list_directory(root).value_or(std::vector<std::string>())) {
        const std::string entry = root + name;
        const io::UniqueFd lock(
            ::open((entry + kUploadUsers).c_str(), O_RDONLY | O_CREAT | O_CLOEXEC, 0600)
        );
        struct stat users{};
        if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0 || ::fstat(lock.get(), &users) != 0) {
            continue;
        }
        if (users.st_nlink == 1 &&
            std::time(nullptr) - users.st_ctim.tv_sec > kUnusedUploadSeconds) {
            std::error_code ignored;
            fs::rename(entry + kUploadTree, entry + kPartialUploadTree, ignored);
            fs::remove_all(entry + kPartialUploadTree, ignored);
            fs::remove(entry + kUploadUsers, ignored);
            fs::remove(entry, ignored);
        }
    }
}

}  // namespace nl::drivers
