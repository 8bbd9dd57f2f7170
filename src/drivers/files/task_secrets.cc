// What lies in a task's secrets/: memory that no other task can fill, where the agent may mount,
// and the agent's API as a socket.
#include "drivers/files/task_files.h"
#include "io/files.h"
#include "io/log.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <vector>

namespace nl::drivers {
namespace {

/// Of a task whose job doesn't say.
constexpr std::int64_t kSecretsMb = 16;
constexpr int kSecretsFiles = 16'384;
constexpr std::size_t kSocketPathMax = 107;

/// secrets/ of tasks that have the API's socket there, where they lie on the disk.
std::vector<std::string> secrets_on_disk(const std::string& root) {
    std::vector<std::string> out;
    for (const std::string& alloc : io::list_directory(root).value_or(std::vector<std::string>{})) {
        const std::string base = root + "/" + alloc;
        const auto tasks =
            Uuid::parse(alloc) ? io::list_directory(base) : std::vector<std::string>{};
        for (const std::string& task : tasks.value_or(std::vector<std::string>{})) {
            if (std::string secrets = base + "/" + task + "/secrets"; lies_on_disk(secrets)) {
                out.push_back(std::move(secrets));
            }
        }
    }
    return out;
}

/// Empties a directory that is no link and has nothing mounted.
Result<void> remove_below(const std::string& directory) {
    std::error_code error;
    if (std::filesystem::is_symlink(directory, error)) {
        return {};
    }
    const auto names = io::list_directory(directory).value_or(std::vector<std::string>{});
    if (names.empty() || !mounts_below(directory).empty()) {
        return {};
    }
    for (const std::string& name : names) {
        std::filesystem::remove_all(directory + "/" + name, error);
        if (error) {
            return fail(
                ErrorCode::Unavailable,
                "{}/{} cannot be removed: {}",
                directory,
                name,
                error.message()
            );
        }
    }
    return {};
}

/// Mounts `folder` on the open directory `at`. 0 or the error.
int mount_read_only(const std::string& folder, int at) {
    mount_attr locked{};
    locked.attr_set = MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC;
    const io::UniqueFd tree(open_tree(AT_FDCWD, folder.c_str(), OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC));
    constexpr unsigned kHere = MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH;
    const bool done = tree &&
                      mount_setattr(tree.get(), "", AT_EMPTY_PATH, &locked, sizeof locked) == 0 &&
                      move_mount(tree.get(), "", at, "", kHere) == 0;
    return done ? 0 : errno;
}

/// The same with mount(2) alone. It is made read-only aside, where no task sees it writable.
int mount_read_only_in_steps(const std::string& folder, int at) {
    std::string aside = folder + ".XXXXXX";
    if (mkdtemp(aside.data()) == nullptr) {
        return errno;
    }
    constexpr unsigned long kLocked = MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC;
    const std::string target = fmt::format("/proc/self/fd/{}", at);
    const bool done =
        mount(folder.c_str(), aside.c_str(), nullptr, MS_BIND, nullptr) == 0 &&
        mount(nullptr, aside.c_str(), nullptr, MS_REMOUNT | MS_BIND | kLocked, nullptr) == 0 &&
        mount(aside.c_str(), target.c_str(), nullptr, MS_BIND, nullptr) == 0;
    const int error = done ? 0 : errno;
    umount2(aside.c_str(), MNT_DETACH);
    rmdir(aside.c_str());
    return error;
}

}  // namespace

Result<std::string> DiskTaskFiles::secrets_memory(const env::MakeTaskDir& work) {
    if (geteuid() != 0) {
        return std::string();
    }
    constexpr unsigned long kFlags = MS_NOSUID | MS_NODEV | MS_NOEXEC;
    const std::string root = secrets_root();
    if (!memory_ready_) {
        NL_TRY_VOID(make_dir(root, 0700));
        struct stat outside{};
        struct stat inside{};
        if (stat(options_.root.c_str(), &outside) != 0 || stat(root.c_str(), &inside) != 0) {
            return from_errno(root, errno);
        }
        if (outside.st_dev == inside.st_dev &&
            mount("tmpfs", root.c_str(), "tmpfs", kFlags, "mode=0700,size=256m,nr_inodes=131072") !=
                0) {
            // Without the right to mount (in a container) the disk has to do, as it does for Nomad.
            const int error = errno;
            rmdir(root.c_str());
            return error == EPERM ? Result<std::string>(std::string()) : from_errno(root, error);
        }
        memory_ready_ = true;
    }
    const std::string own = secrets_of(work.alloc, work.task);
    NL_TRY_VOID(make_dir(own, 0700));
    const std::scoped_lock lock(mutex_);
    const bool fresh = secrets_[work.alloc].insert(work.task).second;
    // A task that may be anybody's cannot fill the memory that the others share.
    const std::int64_t megabytes =
        work.secrets_mb > 0 || work.link_secrets ? work.secrets_mb : kSecretsMb;
    if (megabytes > 0 && fresh) {
        struct stat around{};
        struct stat at{};
        const bool mounted = stat(root.c_str(), &around) == 0 && stat(own.c_str(), &at) == 0 &&
                             around.st_dev != at.st_dev;
        const std::string options =
            fmt::format("mode=0700,size={}m,nr_inodes={}", megabytes, kSecretsFiles);
        if (!mounted && mount("tmpfs", own.c_str(), "tmpfs", kFlags, options.c_str()) != 0) {
            return from_errno(own, errno);
        }
        mounted_.insert(work.alloc);
    }
    return own;
}

Result<void> DiskTaskFiles::place_secrets(
    const env::MakeTaskDir& work, const std::string& memory, const std::string& path
) {
    if (work.link_secrets) {
        std::error_code error;
        if (std::filesystem::read_symlink(path, error) == memory && !error) {
            return {};
        }
        NL_TRY_VOID(remove_below(path));
        unlink(path.c_str());
        rmdir(path.c_str());
        return symlink(memory.c_str(), path.c_str()) == 0 ? Result<void>{}
                                                          : from_errno(path, errno);
    }
    // The task's previous start may have left a link here.
    const bool was_link = unlink(path.c_str()) == 0;
    NL_TRY_VOID(make_dir(path, 0700));
    struct stat at{};
    struct stat there{};
    if (stat(path.c_str(), &at) == 0 && stat(memory.c_str(), &there) == 0 &&
        at.st_dev == there.st_dev && at.st_ino == there.st_ino) {
        return {};
    }
    // What lay here would stay on the disk, below the memory and out of sight.
    NL_TRY_VOID(was_link ? Result<void>() : remove_below(path));
    // The task's user may be running, and could put a link here at any moment.
    const io::UniqueFd directory(::open(path.c_str(), O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    const std::string target = fmt::format("/proc/self/fd/{}", directory.get());
    if (!directory || mount(memory.c_str(), target.c_str(), nullptr, MS_BIND | MS_REC, nullptr) != 0) {
        return from_errno(path, errno);
    }
    const std::scoped_lock lock(mutex_);
    mounted_.insert(work.alloc);
    return {};
}

Result<void> DiskTaskFiles::open_api() {
    NL_TRY_VOID(make_dir(api_dir(), 0755));
    // The address of a socket has 107 bytes at most; the way over a descriptor is short.
    std::string address = api_socket();
    if (address.size() > kSocketPathMax) {
        api_folder_ = ::open(api_dir().c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
        address = fmt::format("/proc/self/fd/{}/api.sock", api_folder_);
    }
    NL_TRY_VOID(options_.open_api(address));
    api_open_ = true;
    // Who may use it is decided by the directory it is found in, and by the token it asks for.
    if (chmod(api_socket().c_str(), 0666) != 0) {
        return from_errno(api_socket(), errno);
    }
    return {};
}

Result<void> DiskTaskFiles::place_api(const std::string& secrets) {
    if (!options_.open_api) {
        return {};
    }
    if (!api_open_) {
        NL_TRY_VOID(open_api());
    }
    // One socket with a name for each task: nothing a task has to be listened for. One that an
    // earlier run of the agent left leads nowhere.
    const std::string name = secrets + "/api.sock";
    struct stat there{};
    struct stat ours{};
    if (stat(name.c_str(), &there) == 0 && stat(api_socket().c_str(), &ours) == 0 &&
        there.st_ino == ours.st_ino && there.st_dev == ours.st_dev) {
        return {};
    }
    unlink(name.c_str());
    if (link(api_socket().c_str(), name.c_str()) == 0) {
        return {};
    }
    return errno == EXDEV ? mount_api(secrets) : from_errno(name, errno);
}

Result<void> DiskTaskFiles::mount_api(const std::string& secrets) {
    // The directory, not the socket: a container keeps what was mounted when it began.
    const std::string place = secrets + "/.api";
    NL_TRY_VOID(make_dir(place, 0755));
    const io::UniqueFd at(::open(place.c_str(), O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    struct stat there{};
    struct stat ours{};
    if (!at || fstat(at.get(), &there) != 0 || stat(api_dir().c_str(), &ours) != 0) {
        return from_errno(place, errno);
    }
    if (there.st_ino != ours.st_ino || there.st_dev != ours.st_dev) {
        // Nobody's to change, whoever a task is inside: others have the same.
        int error = mount_read_only(api_dir(), at.get());
        error = error == ENOSYS ? mount_read_only_in_steps(api_dir(), at.get()) : error;
        if (error != 0) {
            return from_errno(place, error);
        }
    }
    const std::string name = secrets + "/api.sock";
    return symlink(".api/api.sock", name.c_str()) == 0 ? Result<void>{} : from_errno(name, errno);
}

void DiskTaskFiles::place_apis() {
    struct stat outside{};
    struct stat inside{};
    memory_ready_ = stat(options_.root.c_str(), &outside) == 0 &&
                    stat(secrets_root().c_str(), &inside) == 0 && outside.st_dev != inside.st_dev;
    std::vector<std::string> places;
    {
        const std::scoped_lock lock(mutex_);
        for (const auto& [alloc, tasks] : secrets_) {
            for (const std::string& task : tasks) {
                places.push_back(secrets_of(alloc, task));
            }
        }
    }
    if (!memory_ready_) {
        places = secrets_on_disk(options_.root);
    }
    for (const std::string& place : places) {
        if (const auto placed = place_api(place); !placed) {
            io::log_warn("client", "cannot set up the Task API socket for a task: {}", placed.error().message);
        }
    }
}

}  // namespace nl::drivers
