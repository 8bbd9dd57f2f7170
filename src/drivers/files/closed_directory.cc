#include "drivers/files/closed_directory.h"

#include "drivers/files/task_paths.h"
#include "drivers/users.h"
#include "io/unique_fd.h"

#include <endian.h>
#include <fcntl.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <map>
#include <mutex>
#include <utility>

namespace nl::drivers {
namespace {

constexpr const char* kAccessAcl = "system.posix_acl_access";
constexpr std::size_t kAclEntriesMax = 256;
constexpr std::uint16_t kMayEnter = ACL_READ | ACL_EXECUTE;

struct AclAttribute {
    posix_acl_xattr_header header{htole32(POSIX_ACL_XATTR_VERSION)};
    std::array<posix_acl_xattr_entry, kAclEntriesMax> entries{};
};

/// Maps a tag and an ID to permissions. The kernel requires the entries in this order.
using AclEntries = std::map<std::pair<std::uint16_t, std::uint32_t>, std::uint16_t>;

AclEntries named_acl_entries(int directory) {
    AclAttribute stored;
    const ssize_t size = ::fgetxattr(directory, kAccessAcl, &stored, sizeof stored);
    AclEntries out;
    for (std::size_t i = 0;
         std::cmp_less(sizeof stored.header + i * sizeof stored.entries[0], size);
         ++i) {
        const posix_acl_xattr_entry& entry = stored.entries.at(i);
        if (const std::uint16_t tag = le16toh(entry.e_tag); tag == ACL_USER || tag == ACL_GROUP) {
            out[{tag, le32toh(entry.e_id)}] = le16toh(entry.e_perm);
        }
    }
    return out;
}

/// Returns 0 or the error number.
int write_closed_acl(int directory, AclEntries entries) {
    constexpr auto kNoId = static_cast<std::uint32_t>(ACL_UNDEFINED_ID);
    entries[{ACL_USER_OBJ, kNoId}] = kMayEnter | ACL_WRITE;
    entries[{ACL_GROUP_OBJ, kNoId}] = 0;
    entries[{ACL_MASK, kNoId}] = kMayEnter;
    entries[{ACL_OTHER, kNoId}] = 0;
    if (entries.size() > kAclEntriesMax) {
        return E2BIG;
    }
    AclAttribute stored;
    std::size_t count = 0;
    for (const auto& [key, permissions] : entries) {
        stored.entries.at(count++
        ) = {htole16(key.first), htole16(permissions), htole32(key.second)};
    }
    const std::size_t size = sizeof stored.header + count * sizeof stored.entries[0];
    return ::fsetxattr(directory, kAccessAcl, &stored, size, 0) == 0 ? 0 : errno;
}

Result<void> admit_primary_group(
    int directory, const std::string& path, const std::vector<uid_t>& users
) {
    for (const uid_t uid : users) {
        NL_TRY(const TaskUser user, find_user(std::to_string(uid)));
        struct stat info{};
        if (::fstat(directory, &info) == 0 && (info.st_mode & 077U) == 050U &&
            info.st_gid != user.gid) {
            return fail(
                ErrorCode::FailedPrecondition,
                "{} cannot be opened to users of several groups, because its file system has no "
                "POSIX ACLs: enable them, or give the tasks one user",
                path
            );
        }
        if (::fchown(directory, static_cast<uid_t>(-1), user.gid) != 0 ||
            ::fchmod(directory, 0750) != 0) {
            return from_errno(path, errno);
        }
    }
    return {};
}

}  // namespace

Result<void> close_directory(const std::string& path, const std::vector<uid_t>& users) {
    // Drivers add users from their own threads.
    static std::mutex mutex;
    const std::scoped_lock lock(mutex);
    const io::UniqueFd directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!directory) {
        return from_errno(path, errno);
    }
    AclEntries entries = named_acl_entries(directory.get());
    for (const uid_t uid : users) {
        entries[{ACL_USER, uid}] = kMayEnter;
    }
    if (entries.empty()) {
        return ::fchmod(directory.get(), 0700) == 0 ? Result<void>() : from_errno(path, errno);
    }
    const int error = write_closed_acl(directory.get(), std::move(entries));
    if (error == ENOTSUP) {
        return admit_primary_group(directory.get(), path, users);
    }
    return error == 0 ? Result<void>() : from_errno(path, error);
}

std::vector<uid_t> other_accounts(const std::vector<std::string>& users) {
    std::vector<uid_t> out;
    // Only root can start a process as another user.
    for (const std::string& user : ::geteuid() == 0 ? users : std::vector<std::string>()) {
        if (const std::int64_t uid = user_ids(user).value_or(UserIds{}).uid; uid > 0) {
            out.push_back(static_cast<uid_t>(uid));
        }
    }
    return out;
}

}  // namespace nl::drivers
