// Users and groups that are not in /etc/passwd and /etc/group. The linker sends calls of NAME to
// __wrap_NAME, and __real_NAME is the C library's.

#include "io/static_link/getent.h"

#include <grp.h>
#include <pwd.h>
#include <shadow.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <map>
#include <mutex>
#include <sstream>
#include <vector>

namespace {

/// Starting getent costs a third as much as a whole batch item, and each of a member's items needs
/// it. A change of the local accounts shows at once, and one in a directory service after this
/// time.
constexpr std::chrono::seconds kAccountCacheLifetime{1};

std::string local_accounts_version() {
    std::string out;
    for (const char* path : {"/etc/passwd", "/etc/group", "/etc/shadow", "/etc/nsswitch.conf"}) {
        struct stat file{};
        ::stat(path, &file);
        for (const auto part :
             {static_cast<std::int64_t>(file.st_ino),
              std::int64_t{file.st_size},
              std::int64_t{file.st_ctim.tv_sec},
              std::int64_t{file.st_ctim.tv_nsec}}) {
            out += std::to_string(part) + " ";
        }
    }
    return out;
}

std::string recent_getent(const char* database, const std::string& key) {
    struct Cache {
        std::mutex mutex;
        std::map<std::string, std::pair<std::chrono::steady_clock::time_point, std::string>> lines;
    };
    // Other threads may still use it while the process exits.
    static Cache& cache = *new Cache;
    const std::string name = local_accounts_version() + database + " " + key;
    const auto now = std::chrono::steady_clock::now();
    {
        const std::scoped_lock lock(cache.mutex);
        std::erase_if(cache.lines, [&](const auto& one) { return one.second.first <= now; });
        if (const auto found = cache.lines.find(name); found != cache.lines.end()) {
            return found->second.second;
        }
    }
    std::string line = nl::io::getent(database, key);
    // An account that is missing may be added at any moment. Few directories serve shadow entries.
    if (!line.empty() || std::strcmp(database, "shadow") == 0) {
        const std::scoped_lock lock(cache.mutex);
        cache.lines[name] = {now + kAccountCacheLifetime, line};
    }
    return line;
}

/// getent treats digits as an ID, so a numeric name would match another entry.
std::string by_name(const char* database, const char* name) {
    return name[std::strspn(name, "0123456789+- \t")] == '\0' ? "" : recent_getent(database, name);
}

/// Reads a line in the form of /etc/passwd or /etc/group.
template <class Entry>
int parse(
    std::string line,
    int (*read)(FILE*, Entry*, char*, size_t, Entry**),
    Entry* entry,
    char* space,
    size_t size,
    Entry** found
) {
    FILE* file = line.empty() ? nullptr : ::fmemopen(line.data(), line.size(), "r");
    if (file == nullptr) {
        return 0;
    }
    const int error = read(file, entry, space, size, found);
    std::fclose(file);
    return error == ENOENT ? 0 : error;
}

}  // namespace

extern "C" {

decltype(getpwnam_r) __real_getpwnam_r;
decltype(getpwuid_r) __real_getpwuid_r;
decltype(getgrnam_r) __real_getgrnam_r;
decltype(getspnam_r) __real_getspnam_r;
decltype(getgrouplist) __real_getgrouplist;

int __wrap_getpwnam_r(const char* name, passwd* entry, char* space, size_t size, passwd** found) {
    const int error = __real_getpwnam_r(name, entry, space, size, found);
    return *found != nullptr || error == ERANGE
               ? error
               : parse(by_name("passwd", name), fgetpwent_r, entry, space, size, found);
}

int __wrap_getpwuid_r(uid_t uid, passwd* entry, char* space, size_t size, passwd** found) {
    const int error = __real_getpwuid_r(uid, entry, space, size, found);
    return *found != nullptr || error == ERANGE ? error
                                                : parse(
                                                      nl::io::getent("passwd", std::to_string(uid)),
                                                      fgetpwent_r,
                                                      entry,
                                                      space,
                                                      size,
                                                      found
                                                  );
}

int __wrap_getgrnam_r(const char* name, group* entry, char* space, size_t size, group** found) {
    const int error = __real_getgrnam_r(name, entry, space, size, found);
    return *found != nullptr || error == ERANGE
               ? error
               : parse(by_name("group", name), fgetgrent_r, entry, space, size, found);
}

int __wrap_getspnam_r(const char* name, spwd* entry, char* space, size_t size, spwd** found) {
    const int error = __real_getspnam_r(name, entry, space, size, found);
    return *found != nullptr || error == ERANGE
               ? error
               : parse(by_name("shadow", name), fgetspent_r, entry, space, size, found);
}

/// getent goes first here: a user of /etc/passwd can be in groups of any source.
int __wrap_getgrouplist(const char* name, gid_t own, gid_t* groups, int* count) {
    const std::string line = recent_getent("initgroups", name);
    if (!line.starts_with(name)) {
        return __real_getgrouplist(name, own, groups, count);
    }
    std::vector<gid_t> all{own};
    std::istringstream ids(line.substr(std::strlen(name)));
    for (gid_t id = 0; ids >> id;) {
        if (id != own) {
            all.push_back(id);
        }
    }
    const int room = *count;
    *count = static_cast<int>(all.size());
    std::copy_n(all.begin(), std::min(room, *count), groups);
    return *count > room ? -1 : *count;
}
}
