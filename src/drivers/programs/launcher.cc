#include "drivers/programs/launcher.h"

#include "drivers/processes/item_processes.h"
#include "drivers/programs/device_filter.h"
#include "drivers/programs/item_streams.h"
#include "drivers/programs/launcher_settings.h"
#include "drivers/programs/process_family.h"
#include "drivers/programs/sequence_runner.h"
#include "io/directory_identity.h"

#include <dirent.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/keyctl.h>
#include <linux/magic.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <string>
#include <vector>

namespace nl::launcher {
namespace {

/// The exit codes of `env` and of shells.
constexpr int kExitNotExecutable = 126;
constexpr int kExitNotFound = 127;

/// Scripts choose small numbers and 200 for their own descriptors, and bash takes 255.
constexpr int kScriptDescriptorMin = 211;
/// The agent's timer starts a little earlier or later than this process's.
constexpr std::chrono::milliseconds kTimeLimitTolerance{500};
constexpr std::size_t kTimeLimitDigitsMax = 18;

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
    std::vector<gid_t> groups(numbers.begin(), numbers.end());
    require(!groups.empty(), "read", kGroups);
    const auto current = parse_numbers(setting(kCurrentGroup));
    if (const auto own = std::ranges::find_first_of(groups, current); own != groups.end()) {
        std::iter_swap(groups.begin(), own);
    }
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

bool is_working_directory_empty() {
    constexpr int kEntriesOfEmptyDirectory = 2;
    DIR* directory = opendir(".");
    if (directory == nullptr) {
        return false;
    }
    int entries = 0;
    while (entries <= kEntriesOfEmptyDirectory && readdir(directory) != nullptr) {
        ++entries;
    }
    closedir(directory);
    return entries <= kEntriesOfEmptyDirectory;
}

/// A later copy has the proof too, and a mount below the proof's directory may hide the
/// submitter's. Inode numbers show both, except with FUSE, where a client such as sshfs makes up
/// its own.
bool is_submitted_directory(std::uint64_t inode, const io::FileSystemIdentity& submitted) {
    struct stat proof{};
    struct stat directory{};
    if (stat(setting(kProof), &proof) != 0 || stat(".", &directory) != 0) {
        return false;
    }
    const bool has_fuse = submitted.type == FUSE_SUPER_MAGIC ||
                          io::FileSystemIdentity::at(".").type == FUSE_SUPER_MAGIC;
    return directory.st_ino == inode || (has_fuse && directory.st_dev == proof.st_dev);
}

/// If the node's mounts are the cause of a failure, writes the reason to `fault_pipe`.
void enter_directory(int fault_pipe) {
    const char* directory = setting(kDirectory);
    const char* identity = setting(kDirectoryIdentity);
    const bool is_origin = *setting(kIsOrigin) != '\0';
    const bool needs_proof = !is_origin && has_setting(kProof);
    const char* recorded = std::strstr(identity, " on ");
    const auto file_system = io::FileSystemIdentity::parse(recorded != nullptr ? recorded + 4 : "");
    const auto lacks_file_system = [&] {
        if (needs_proof) {
            return access(setting(kProof), F_OK) != 0;
        }
        return recorded != nullptr ? !file_system.holds(directory, is_origin) : !is_origin;
    };
    const auto refuse = [&](const char* action, const char* reason, bool is_fault) {
        if (is_fault) {
            dprintf(
                fault_pipe, "node %s lacks the file system of %s", setting(kNodeName), directory
            );
        }
        give_up(action, directory, reason, kExitNotStarted);
    };
    if (chdir(directory) != 0) {
        const int error = errno;
        refuse("enter", std::strerror(error), lacks_file_system());
    }
    const auto submitted = parse_numbers(identity);
    if (submitted.size() != 2) {
        return;
    }
    if (needs_proof) {
        if (!is_submitted_directory(submitted[0], file_system)) {
            refuse("use", "it is not the directory of the submitter's machine", true);
        }
        return;
    }
    const auto found = io::DirectoryIdentity::of(".");
    if (!is_origin && !found.matches({submitted[0], submitted[1]})) {
        refuse("use", "it is not shared with the submitter's machine", lacks_file_system());
    }
    // A directory that has files may have been moved to another disk on purpose. It has then taken
    // its proof along, which an old copy below a missing mount lacks.
    const auto is_old_copy = [] {
        return has_setting(kProof) && access(setting(kProof), F_OK) != 0;
    };
    if (found.inode != submitted[0] && lacks_file_system() &&
        (is_working_directory_empty() || is_old_copy())) {
        refuse("use", "its file system is not mounted", true);
    }
}

/// Only this process may write to the allocation's directory.
void record_fault(int fault_pipe) {
    std::array<char, PIPE_BUF> reason{};
    const ssize_t size = read(fault_pipe, reason.data(), reason.size());
    const int fd =
        size > 0 ? open(setting(kFaultMark), O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR) : -1;
    if (fd >= 0) {
        dprintf(fd, "%.*s", static_cast<int>(size), reason.data());
        close(fd);
    }
}

void enter_as_submitter(int fault_pipe) {
    become_submitter();
    // From here on, the submitter's input has only the submitter's rights.
    umask(static_cast<mode_t>(std::strtoul(setting(kUmask), nullptr, 10)));
    enter_directory(fault_pipe);
}

/// Adds a line to the command's error stream. Only a process of the submitter opens its file.
void tell_submitter(const std::string& text) {
    const auto print = [&] {
        dprintf(STDERR_FILENO, "node %s %s\n", setting(kNodeName), text.c_str());
    };
    if (!has_setting(kStderr)) {
        print();
    } else if (const pid_t writer = fork(); writer == 0) {
        enter_as_submitter(-1);
        reopen_error_file();
        print();
        _exit(0);
    } else if (writer > 0) {
        waitpid(writer, nullptr, 0);
    }
}

std::chrono::milliseconds initial_time_limit() {
    return std::chrono::milliseconds(std::strtoll(setting(kTimeLimit), nullptr, 10));
}

std::chrono::milliseconds current_time_limit() {
    const int fd = open(setting(kTimeLimitPath), O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return initial_time_limit();
    }
    std::array<char, kTimeLimitDigitsMax + 1> text{};
    const bool has_text = read(fd, text.data(), kTimeLimitDigitsMax) > 0;
    close(fd);
    return has_text ? std::chrono::milliseconds(std::strtoll(text.data(), nullptr, 10))
                    : initial_time_limit();
}

/// `planned` is the time of the warning under the initial limit.
std::chrono::milliseconds time_of_warning(std::chrono::milliseconds planned) {
    const std::chrono::milliseconds limit = current_time_limit();
    return limit.count() > 0 ? limit - (initial_time_limit() - planned)
                             : std::chrono::milliseconds::max();
}

/// The kernel also counts a kill in the command's cgroup if the machine or a parent cgroup was
/// full.
bool has_stayed_below_memory_limit() {
    const std::string events = setting(kOomEvents);
    const std::string cgroup = events.substr(0, events.rfind('/'));
    return events.ends_with("/memory.events")
               ? read_small_file(events).contains("\noom 0\n")
               : read_small_file(cgroup + "/memory.failcnt") == "0\n";
}

/// The reader of a file would otherwise not see why it ends.
void report_limit(const FamilyEnd& end) {
    if (!has_setting(kStdout) && !has_setting(kStderr)) {
        return;
    }
    const std::chrono::milliseconds limit = current_time_limit();
    if (end.is_out_of_memory) {
        tell_submitter("killed the command, because it ran out of memory");
    } else if (limit.count() > 0 && end.stopped_after.count() > 0 &&
               end.stopped_after + kTimeLimitTolerance >= limit) {
        tell_submitter("stopped the command, because it reached its time limit");
    }
}

/// Returns the path of a new file in memory, which lasts as long as this process.
std::string memory_file(const char* name, const std::vector<char*>& parts) {
    const int made = memfd_create(name, MFD_CLOEXEC);
    int fd = fcntl(made, F_DUPFD, kScriptDescriptorMin);
    // The limit on open files may be lower than that.
    fd = fd >= 0 ? fd : dup(made);
    require(fd >= 0, "create", name);
    for (const char* part : parts) {
        const auto size = static_cast<ssize_t>(std::strlen(part));
        require(write(fd, part, std::strlen(part)) == size, "write", name);
    }
    // Unlike /proc/self, this path also works for the script's children.
    return "/proc/" + std::to_string(getpid()) + "/fd/" + std::to_string(fd);
}

[[noreturn]] void execute(char** command, std::vector<char*> variables) {
    variables.push_back(nullptr);
    limit_process();
    char** const own = environ;
    environ = variables.data();
    execvp(command[0], command);
    environ = own;
    const int code = errno == ENOENT ? kExitNotFound : kExitNotExecutable;
    give_up("run", command[0], std::strerror(errno), code);
}

[[noreturn]] void start_command(char** command, int fault_pipe) {
    enter_as_submitter(fault_pipe);
    redirect_to_files();
    std::vector<char*> variables = entries_after(kUserVariable);
    std::string script;
    std::string state;
    if (has_setting(kScript)) {
        script = memory_file("script", entries_after(std::string(kScript) + "="));
        command[0] = script.data();
    }
    if (has_setting(kScript) || has_setting(kSession)) {
        state = "NOMAD_STATE_FILE=" + memory_file("state", {});
        variables.push_back(state.data());
    }
    execute(command, std::move(variables));
}

void report_killed(const std::string& names, bool has_succeeded) {
    tell_submitter(
        "kills the processes that outlived the command: " + names +
        "; to let them finish, end it with `wait`"
    );
    const int flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
    if (const int fd = has_succeeded ? open(setting(kKilledMark), flags, S_IRUSR) : -1; fd >= 0) {
        dprintf(fd, "%s", names.c_str());
        close(fd);
    }
}

}  // namespace

void enter(char** command) {
    enter_as_submitter(-1);
    execute(command, entries_after(kUserVariable));
}

int launch(char** command, long (*count_oom_kills)(const char* path)) {
    limit_cgroup();
    Session session;
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, nullptr);
    // Unlike an exit code, the command itself cannot use this pipe.
    std::array<int, 2> fault_pipe{};
    require(pipe2(fault_pipe.data(), O_CLOEXEC | O_NONBLOCK) == 0, "start", command[0]);
    const auto is_out_of_memory = [&] { return count_oom_kills(setting(kOomEvents)) > 0; };
    SequenceRunner sequence(command, is_out_of_memory);
    pid_t child = 0;
    do {
        command = sequence.begin_item();
        child = fork();
        require(child >= 0, "start", command[0]);
        // Both processes do this, so that the group exists before either continues. A group's
        // leader could not start a session.
        if (!session.exists()) {
            setpgid(child, 0);
        }
        if (child == 0) {
            session.adopt();
            sequence.adopt();
            sigprocmask(SIG_UNBLOCK, &all, nullptr);
            start_command(command, fault_pipe[1]);
        }
    } while (sequence.passes(child));
    session.release();
    std::vector<std::uint64_t> warning = parse_numbers(setting(kWarning));
    warning.resize(2);
    const FamilyRules rules{
        .started = sequence.item_start(),
        .grace_period = std::chrono::milliseconds(std::strtoll(setting(kGracePeriod), nullptr, 10)),
        .warning_signal = static_cast<int>(warning[0]),
        .warning_after = [&] { return time_of_warning(std::chrono::milliseconds(warning[1])); },
        .is_out_of_memory = is_out_of_memory,
        .is_abandoned = [&] { return session.is_abandoned(); }
    };
    const FamilyEnd end = supervise_family(child, rules);
    session.flush();
    sequence.flush();
    record_fault(fault_pipe[0]);
    if (end.is_out_of_memory && has_stayed_below_memory_limit()) {
        tell_submitter("had no memory left, and killed the command below its own limit");
        return W_EXITCODE(0, SIGKILL);
    }
    if (end.is_out_of_memory) {
        mknod(setting(kOomMark), S_IFREG | S_IRUSR, 0);
    }
    report_limit(end);
    if (end.is_out_of_memory) {
        return W_EXITCODE(0, SIGKILL);
    }
    if (!end.killed.empty()) {
        report_killed(end.killed, end.status == 0);
    }
    const bool is_cut_off = end.status == 0 && end.has_killed_work &&
                            end.stopped_after.count() == 0 && has_setting(kFailsOnBackground);
    return is_cut_off ? W_EXITCODE(1, 0) : end.status;
}

}  // namespace nl::launcher
