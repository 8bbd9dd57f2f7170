#include "drivers/files/copy_program.h"

#include "drivers/files/tree_copy.h"
#include "io/files.h"
#include "io/unique_fd.h"
#include "protocol/copy_stream.h"

#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include <array>
#include <csignal>
#include <sstream>
#include <system_error>

namespace nl::drivers {
namespace {

/// The task's other capabilities have no use for a copy.
constexpr std::uint32_t kFileCapabilities =
    (1U << CAP_DAC_OVERRIDE) | (1U << CAP_DAC_READ_SEARCH) | (1U << CAP_FOWNER);

std::unexpected<Error> cannot_enter_container() {
    const int number = errno;
    return fail(
        ErrorCode::FailedPrecondition,
        "cannot enter the container: {}{}",
        std::generic_category().message(number),
        number == EPERM || number == EACCES ? "; the node's agent must run as root" : ""
    );
}

/// Returns the numbers in a line of /proc/PID/status.
std::vector<std::uint64_t> status_numbers(
    const std::string& status, const std::string& key, int base
) {
    const std::size_t start = status.find("\n" + key + ":");
    std::vector<std::uint64_t> out;
    if (start != std::string::npos) {
        const std::size_t from = start + key.size() + 2;
        std::istringstream line(status.substr(from, status.find('\n', from) - from));
        line.setf(base == 16 ? std::ios::hex : std::ios::dec, std::ios::basefield);
        for (std::uint64_t number = 0; line >> number;) {
            out.push_back(number);
        }
    }
    return out;
}

bool is_same_inode(const io::UniqueFd& file, const char* path) {
    struct stat first{};
    struct stat second{};
    return ::fstat(file.get(), &first) == 0 && ::stat(path, &second) == 0 &&
           first.st_dev == second.st_dev && first.st_ino == second.st_ino;
}

Result<void> take_rights(const std::string& status) {
    // The IDs are the real, effective, saved and file system ones.
    constexpr std::size_t kFileSystemId = 3;
    const auto uids = status_numbers(status, "Uid", 10);
    const auto gids = status_numbers(status, "Gid", 10);
    const auto capabilities = status_numbers(status, "CapEff", 16);
    if (uids.size() <= kFileSystemId || gids.size() <= kFileSystemId || capabilities.empty()) {
        return fail(ErrorCode::FailedPrecondition, "cannot read the task's user");
    }
    std::vector<gid_t> groups;
    for (const std::uint64_t group : status_numbers(status, "Groups", 10)) {
        groups.push_back(static_cast<gid_t>(group));
    }
    // A rootless container keeps its owner's groups, which cannot be set again in its namespace.
    if (::setgroups(groups.size(), groups.data()) != 0 && errno != EPERM && errno != EINVAL) {
        return cannot_enter_container();
    }
    const auto uid = static_cast<uid_t>(uids[kFileSystemId]);
    const auto gid = static_cast<gid_t>(gids[kFileSystemId]);
    const auto kept = static_cast<std::uint32_t>(capabilities.front() & kFileCapabilities);
    __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
    std::array<__user_cap_data_struct, 2> sets{{{kept, kept, 0}, {0, 0, 0}}};
    if (::prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) != 0 || ::setresgid(gid, gid, gid) != 0 ||
        ::setresuid(uid, uid, uid) != 0 || ::syscall(SYS_capset, &header, sets.data()) != 0 ||
        ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0) {
        return cannot_enter_container();
    }
    return {};
}

/// Afterwards, no library may be loaded, because it would come from the image.
Result<void> enter_container(const std::string& pid) {
    const std::string process = "/proc/" + pid;
    const io::UniqueFd root(::open((process + "/root").c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    if (!root) {
        return cannot_enter_container();
    }
    if (is_same_inode(root, "/")) {
        return fail(ErrorCode::FailedPrecondition, "the task's container is not running");
    }
    const io::UniqueFd users(::open((process + "/ns/user").c_str(), O_RDONLY | O_CLOEXEC));
    if (!users || (::geteuid() == 0 && ::setgroups(0, nullptr) != 0 && errno != EPERM) ||
        (!is_same_inode(users, "/proc/self/ns/user") && ::setns(users.get(), CLONE_NEWUSER) != 0)) {
        return cannot_enter_container();
    }
    // The kernel shows the IDs as they are in the reader's user namespace.
    NL_TRY(const Bytes status, io::read_file(process + "/status"));
    if (::fchdir(root.get()) != 0 || ::chroot(".") != 0) {
        return cannot_enter_container();
    }
    return take_rights(status);
}

}  // namespace

int run_copy_process(const std::vector<std::string>& arguments) {
    const bool downloads = arguments.size() == 3 && arguments[1] == protocol::kCopyDownload;
    const bool uploads = arguments.size() == 4 && arguments[1] == protocol::kCopyUpload;
    if (!downloads && !uploads) {
        return 2;
    }
    static_cast<void>(std::signal(SIGPIPE, SIG_IGN));
    Result<void> result = arguments[0] == "0" ? Result<void>() : enter_container(arguments[0]);
    if (result && downloads) {
        return send_tree(arguments[2], STDOUT_FILENO) ? 0 : 1;
    }
    if (result) {
        result = receive_tree(STDIN_FILENO, {.destination = arguments[2], .name = arguments[3]});
    }
    send_copy_result(STDOUT_FILENO, result);
    // A session that ends while the sender still writes could be reset, and lose that result.
    std::array<char, BUFSIZ> ignored{};
    while (::read(STDIN_FILENO, ignored.data(), ignored.size()) > 0) {
    }
    return result ? 0 : 1;
}

}  // namespace nl::drivers
