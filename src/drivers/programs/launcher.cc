#include "drivers/programs/launcher.h"

#include "drivers/programs/device_filter.h"
#include "io/directory_identity.h"

#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/keyctl.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <string>
#include <vector>

namespace nl::launcher {
namespace {

/// The exit codes of `env` and of shells.
constexpr int kExitNotStarted = 125;
constexpr int kExitNotExecutable = 126;
constexpr int kExitNotFound = 127;
constexpr timespec kOomPollInterval{1, 0};
/// A writer such as that of `tee >(gzip > file)` ends only after its shell.
constexpr int kLingerSecondsMax = 5;
/// After these rounds, the supervisor kills what is left in the cgroup.
constexpr int kKillRoundsMax = 200;
constexpr timespec kKillRoundTimeout{0, 10'000'000};

const char* setting(const char* name) {
    const char* value = std::getenv(name);
    return value != nullptr ? value : "";
}

std::vector<std::uint64_t> parse_numbers(const char* text) {
    std::vector<std::uint64_t> out;
    for (char* end = nullptr;; text = end) {
        const std::uint64_t number = std::strtoull(text, &end, 10);
        if (end == text) {
            return out;
        }
        out.push_back(number);
    }
}

/// Returns the rest of each environment entry that has this prefix.
std::vector<char*> entries_after(std::string_view prefix) {
    std::vector<char*> out;
    for (char** entry = environ; *entry != nullptr; ++entry) {
        if (std::strncmp(*entry, prefix.data(), prefix.size()) == 0) {
            out.push_back(*entry + prefix.size());
        }
    }
    return out;
}

[[noreturn]] void give_up(const char* action, const char* object, const char* reason, int code) {
    dprintf(
        STDERR_FILENO, "node %s cannot %s %s: %s\n", setting(kNodeName), action, object, reason
    );
    _exit(code);
}

void require(bool has_succeeded, const char* action, const char* object) {
    if (!has_succeeded) {
        give_up(action, object, std::strerror(errno), kExitNotStarted);
    }
}

void limit_cgroup() {
    for (const std::string_view entry : entries_after(std::string(kCgroupSetting) + "=")) {
        const std::string file(entry.substr(0, entry.rfind('=')));
        const std::string_view value = entry.substr(entry.rfind('=') + 1);
        const int fd = open(file.c_str(), O_WRONLY | O_CLOEXEC);
        require(
            fd >= 0 && write(fd, value.data(), value.size()) >= 0, "set the limit", file.c_str()
        );
        close(fd);
    }
    const auto devices = parse_numbers(setting(kDeniedDevices));
    require(devices.empty() || deny_devices(setting(kCgroup), devices), "limit", "the GPUs");
}

void become_submitter() {
    const auto ids = parse_numbers(setting(kUid));
    errno = EINVAL;
    require(ids.size() == 1, "read", kUid);
    const auto uid = static_cast<uid_t>(ids[0]);
    if (uid == geteuid()) {
        return;
    }
    const auto numbers = parse_numbers(setting(kGroups));
    const std::vector<gid_t> groups(numbers.begin(), numbers.end());
    require(!groups.empty(), "read", kGroups);
    // Opening /dev/stdout checks the permissions of the pipe, which only this task has.
    for (int fd = 0; fd <= STDERR_FILENO; ++fd) {
        struct stat file{};
        if (fstat(fd, &file) == 0 && (S_ISFIFO(file.st_mode) || isatty(fd) == 1)) {
            require(fchown(fd, uid, groups[0]) == 0, "hand over", "the output");
        }
    }
    // All members would share the service's keyring. This fails only where keyrings are unusable.
    syscall(SYS_keyctl, KEYCTL_JOIN_SESSION_KEYRING, nullptr);
    __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
    std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> none{};
    const bool has_switched = setgroups(groups.size(), groups.data()) == 0 &&
                              setresgid(groups[0], groups[0], groups[0]) == 0 &&
                              setresuid(uid, uid, uid) == 0 &&
                              syscall(SYS_capset, &header, none.data()) == 0;
    require(has_switched, "switch to the user", setting(kMemberName));
}

void limit_process() {
    const auto limits = parse_numbers(setting(kRlimits));
    for (std::size_t i = 0; i + 1 < limits.size(); i += 2) {
        const auto resource = static_cast<__rlimit_resource>(i / 2);
        if (rlimit limit{}; getrlimit(resource, &limit) == 0) {
            limit.rlim_max = std::min<rlim_t>(limit.rlim_max, limits[i + 1]);
            limit.rlim_cur = std::min<rlim_t>(limit.rlim_max, limits[i]);
            require(setrlimit(resource, &limit) == 0, "set", "the resource limits");
        }
    }
    cpu_set_t cores{};
    for (const std::uint64_t core : parse_numbers(setting(kCores))) {
        CPU_SET(core, &cores);
    }
    // Without a cpuset, this is all that keeps the command on its cores.
    if (CPU_COUNT(&cores) > 0) {
        sched_setaffinity(0, sizeof cores, &cores);
    }
}

void enter_directory() {
    const char* directory = setting(kDirectory);
    require(chdir(directory) == 0, "enter", directory);
    const auto origin = parse_numbers(setting(kDirectoryIdentity));
    if (origin.size() == 2 && !io::DirectoryIdentity::of(".").matches({origin[0], origin[1]})) {
        give_up("use", directory, "it is not shared with the submitter's machine", kExitNotStarted);
    }
}

/// Returns when no descendant is left, after kLingerSecondsMax, or when the task gets a signal.
void await_descendants(const sigset_t& signals) {
    alarm(kLingerSecondsMax);
    for (int number = SIGCHLD; number == SIGCHLD; number = sigwaitinfo(&signals, nullptr)) {
        pid_t ended = 0;
        while ((ended = waitpid(-1, nullptr, WNOHANG)) > 0) {
        }
        if (ended < 0) {
            return;
        }
    }
    dprintf(
        STDERR_FILENO,
        "node %s kills the processes that outlived the command; to let them finish, end it with "
        "`wait`\n",
        setting(kNodeName)
    );
}

/// Daemons become this process's children, so they are found even without a cgroup.
void kill_descendants(const sigset_t& signals) {
    for (int round = 0; round < kKillRoundsMax; ++round) {
        pid_t ended = 0;
        while ((ended = waitpid(-1, nullptr, WNOHANG)) > 0) {
        }
        const int fd = ended < 0 ? -1 : open("/proc/thread-self/children", O_RDONLY | O_CLOEXEC);
        if (fd < 0) {
            return;
        }
        std::string list(BUFSIZ, '\0');
        const bool was_read = read(fd, list.data(), list.size()) > 0;
        close(fd);
        // The last number may be cut short.
        list.resize(was_read ? list.rfind(' ') + 1 : 0);
        for (const std::uint64_t child : parse_numbers(list.c_str())) {
            kill(static_cast<pid_t>(child), SIGKILL);
        }
        sigtimedwait(&signals, nullptr, &kKillRoundTimeout);
    }
}

/// Passes signals on to the command's process group. Returns its wait status.
int supervise(pid_t command, const sigset_t& signals, long (*count_oom_kills)(const char*)) {
    while (true) {
        const int number = sigtimedwait(&signals, nullptr, &kOomPollInterval);
        if (number > 0 && number != SIGCHLD) {
            kill(getpgid(command) == command ? -command : command, number);
        }
        int status = 0;
        pid_t ended = 0;
        while ((ended = waitpid(-1, &status, WNOHANG)) > 0 && ended != command) {
        }
        if (count_oom_kills(setting(kOomEvents)) > 0) {
            mknod(setting(kOomMark), S_IFREG | S_IRUSR, 0);
            return W_EXITCODE(0, SIGKILL);
        }
        if (ended == command) {
            return status;
        }
    }
}

}  // namespace

void enter(char** command) {
    become_submitter();
    // From here on, the submitter's input has only the submitter's rights.
    umask(static_cast<mode_t>(std::strtoul(setting(kUmask), nullptr, 10)));
    enter_directory();
    std::vector<char*> variables = entries_after(kUserVariable);
    variables.push_back(nullptr);
    limit_process();
    char** const own = environ;
    environ = variables.data();
    execvp(command[0], command);
    environ = own;
    const int code = errno == ENOENT ? kExitNotFound : kExitNotExecutable;
    give_up("run", command[0], std::strerror(errno), code);
}

int launch(char** command, long (*count_oom_kills)(const char* path)) {
    limit_cgroup();
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, nullptr);
    const pid_t child = fork();
    require(child >= 0, "start", command[0]);
    // Both processes do this, so that the group exists before either continues.
    setpgid(child, 0);
    if (child == 0) {
        sigprocmask(SIG_UNBLOCK, &all, nullptr);
        enter(command);
    }
    const int status = supervise(child, all, count_oom_kills);
    if (status == 0) {
        await_descendants(all);
    }
    kill_descendants(all);
    return status;
}

}  // namespace nl::launcher
