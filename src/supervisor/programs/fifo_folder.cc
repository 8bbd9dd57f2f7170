#include "supervisor/programs/fifo_folder.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>
#include <string>

namespace nl::supervisor {
namespace {

constexpr const char* kFifos = "fifo";
constexpr const char* kHome = "/home";
/// Another supervisor may take an empty folder away between its making and its lock.
constexpr int kClaimTries = 100;

std::string target_of(const char* link) {
    char text[4096];
    const ssize_t n = readlink(link, text, sizeof text);
    return n > 0 && n < static_cast<ssize_t>(sizeof text)
               ? std::string(text, static_cast<std::size_t>(n))
               : std::string();
}

std::string name_of(const struct stat& directory) {
    return std::to_string(directory.st_dev) + "-" + std::to_string(directory.st_ino);
}

std::string parent_of(const std::string& path) { return path.substr(0, path.rfind('/')); }

/// A folder of ours on a file system in memory.
bool is_own_memory(const std::string& path) {
    struct statfs kind{};
    struct stat what{};
    return statfs(path.c_str(), &kind) == 0 && kind.f_type == TMPFS_MAGIC &&
           lstat(path.c_str(), &what) == 0 && S_ISDIR(what.st_mode) && what.st_uid == geteuid() &&
           (what.st_mode & 077U) == 0;
}

/// Makes it if need be and keeps it from being swept as long as this process lives.
bool claim(const std::string& path) {
    for (int i = 0; i < kClaimTries; ++i) {
        mkdir(parent_of(path).c_str(), 0700);
        if (mkdir(path.c_str(), 0700) != 0 && errno != EEXIST) {
            return false;
        }
        const int fd = open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        struct stat held{};
        struct stat there{};
        // Shared: a child that a killed supervisor left at its gate holds one still.
        if (fd >= 0 && flock(fd, LOCK_SH) == 0 && fstat(fd, &held) == 0 &&
            lstat(path.c_str(), &there) == 0 && held.st_ino == there.st_ino) {
            return is_own_memory(parent_of(path)) && is_own_memory(path);
        }
        if (fd >= 0) {
            close(fd);
        }
    }
    return false;
}

void name_home(const std::string& folder) {
    char here[4096];
    if (getcwd(here, sizeof here) != nullptr) {
        const std::string link = folder + kHome;
        unlink(link.c_str());
        const int ignored = symlink(here, link.c_str());
        static_cast<void>(ignored);
    }
}

/// Of a node whose directory is there nothing is taken: its tasks may run on, and write.
void sweep_one(int base, const char* name) {
    const int folder = openat(base, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    struct stat home{};
    struct stat link{};
    const bool free = folder >= 0 && flock(folder, LOCK_EX | LOCK_NB) == 0 &&
                      fstatat(folder, "home", &link, AT_SYMLINK_NOFOLLOW) == 0;
    const bool gone = free && (fstatat(folder, "home", &home, 0) != 0 || name_of(home) != name);
    DIR* files = gone ? fdopendir(dup(folder)) : nullptr;
    while (const dirent* file = files != nullptr ? readdir(files) : nullptr) {
        unlinkat(folder, file->d_name, 0);
    }
    if (files != nullptr) {
        closedir(files);
        unlinkat(base, name, AT_REMOVEDIR);
    }
    if (folder >= 0) {
        close(folder);
    }
}

void sweep(const std::string& own) {
    DIR* all = opendir(parent_of(own).c_str());
    int looked_at = 0;
    while (const dirent* one = all != nullptr && looked_at < kFifoSweepMax ? readdir(all) : nullptr) {
        ++looked_at;
        if (one->d_name[0] != '.' && own != parent_of(own) + "/" + one->d_name) {
            sweep_one(dirfd(all), one->d_name);
        }
    }
    if (all != nullptr) {
        closedir(all);
    }
}

}  // namespace

void make_fifo_folder() {
    const std::string known = target_of(kFifos);
    struct stat here{};
    if (known.empty() && errno != ENOENT) {
        return;
    }
    // A copy of the directory links to the original's folder, which that supervisor removes when it
    // exits.
    const bool is_own = stat(".", &here) == 0 && known.ends_with("/" + name_of(here));
    // Gone with the last boot, perhaps.
    if (is_own && claim(known)) {
        name_home(known);
        sweep(known);
        return;
    }
    unlink(kFifos);
    for (const char* memory : {"/run", "/dev/shm"}) {
        const std::string base = std::string(memory) + "/nomad-lite-" + std::to_string(geteuid());
        mkdir(base.c_str(), 0700);
        if (stat(".", &here) != 0 || !is_own_memory(base)) {
            rmdir(base.c_str());
            continue;
        }
        const std::string own = base + "/" + name_of(here);
        if (claim(own) && symlink(own.c_str(), kFifos) == 0) {
            name_home(own);
            sweep(own);
            return;
        }
    }
    mkdir(kFifos, 0700);
}

void remove_fifo_folder() {
    const std::string own = target_of(kFifos);
    if (!own.empty()) {
        unlink((own + kHome).c_str());
        rmdir(own.c_str());
        rmdir(parent_of(own).c_str());
        unlink(kFifos);
    }
}

}  // namespace nl::supervisor
