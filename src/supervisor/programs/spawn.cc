#include "supervisor/programs/spawn.h"

#include <dirent.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/sched.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <set>
#include <utility>

namespace nl::supervisor {

const char* const kSpawnSteps[] = {
    "prepare the start",            // 0
    "create a process",               // 1
    "enter the cgroup",      // 2
    "set the resource limits",      // 3
    "set oom_score_adj",            // 4
    "switch to the user",           // 5
    "enter the working directory",  // 6
    "execute the command",          // 7
    "open the output",              // 8
    "attach the terminal",            // 9
    "enter the network namespace",  // 10
};

namespace {

enum Step {
    kPrepare,
    kClone,
    kCgroup,
    kLimits,
    kOom,
    kUser,
    kDirectory,
    kExec,
    kOutput,
    kTerminal,
    kNetwork
};
static_assert(kCgroup == kSpawnCgroupStep);
constexpr int kGateFd = 3;
/// How long a program that somebody has open for writing is waited for.
constexpr int kBusyTries = 250;
constexpr long kBusyPauseNs = 2'000'000;

bool write_text(const char* path, const char* text) {
    const int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const auto length = static_cast<ssize_t>(std::strlen(text));
    const bool ok = write(fd, text, static_cast<std::size_t>(length)) == length;
    const int error = errno;
    close(fd);
    errno = error;
    return ok;
}

bool is_protected_from_oom() {
    const int fd = open("/proc/self/oom_score_adj", O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    char sign = 0;
    const bool is_negative = read(fd, &sign, 1) == 1 && sign == '-';
    close(fd);
    return is_negative;
}

[[noreturn]] void give_up(Step step) {
    const SpawnFailure failure{errno, step};
    const ssize_t ignored = write(kGateFd, &failure, sizeof failure);
    static_cast<void>(ignored);
    _exit(kNeverStartedExit);
}

void set_limits(const SpawnSpec& spec, std::uint64_t file_limit) {
    rlimit files{};
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && file_limit > 0 && file_limit < files.rlim_max) {
        files.rlim_cur = file_limit;
        setrlimit(RLIMIT_NOFILE, &files);
    }
    for (const std::string& text : spec.rlimits) {
        char* at = nullptr;
        const auto resource = static_cast<int>(std::strtol(text.c_str(), &at, 10));
        rlimit limit{};
        limit.rlim_cur = *at == ':' ? std::strtoull(at + 1, &at, 10) : 0;
        limit.rlim_max = *at == ':' ? std::strtoull(at + 1, &at, 10) : limit.rlim_cur;
        if (setrlimit(static_cast<__rlimit_resource>(resource), &limit) != 0) {
            give_up(kLimits);
        }
    }
}

void switch_user(const SpawnSpec& spec) {
    if (!spec.change_user) {
        return;
    }
    gid_t groups[64];
    std::size_t count = 0;
    for (const std::string& text : spec.groups) {
        if (count < 64) {
            groups[count++] = static_cast<gid_t>(std::strtoul(text.c_str(), nullptr, 10));
        }
    }
    if (setgroups(count, groups) != 0 || setgid(static_cast<gid_t>(spec.gid)) != 0 ||
        setuid(static_cast<uid_t>(spec.uid)) != 0) {
        give_up(kUser);
    }
}

void enter_network(const SpawnSpec& spec) {
    if (spec.net_ns.empty()) {
        return;
    }
    const int fd = open(spec.net_ns.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0 || setns(fd, CLONE_NEWNET) != 0) {
        give_up(kNetwork);
    }
    close(fd);
}

void enter_cgroup(const std::string& folder) {
    char path[4096];
    std::snprintf(path, sizeof path, "%s/cgroup.procs", folder.c_str());
    if (!write_text(path, "0")) {
        give_up(kCgroup);
    }
}

/// The child's whole way; only calls that are safe after a fork.
[[noreturn]] void become_task(
    const SpawnSpec& spec,
    const SpawnWith& with,
    const int (&fds)[4],
    char* const* argv,
    char* const* envp,
    bool born_in_cgroup
) {
    // The descriptors are all above 3 (see spawn), so no dup2 overwrites one that is still needed.
    for (int i = 0; i < 4; ++i) {
        dup2(fds[i], i);
    }
    fcntl(kGateFd, F_SETFD, FD_CLOEXEC);
    closefrom(kGateFd + 1);
    setsid();
    if (spec.controlling_terminal && ioctl(0, TIOCSCTTY, 0) != 0) {
        give_up(kTerminal);
    }
    for (const std::string& folder : spec.cgroups) {
        enter_cgroup(folder);
    }
    if (!born_in_cgroup && !spec.cgroup2.empty()) {
        enter_cgroup(spec.cgroup2);
    }
    set_limits(spec, with.file_limit);
    if (spec.oom_score_adj != 0) {
        char number[24];
        std::snprintf(number, sizeof number, "%lld", static_cast<long long>(spec.oom_score_adj));
        if (!write_text("/proc/self/oom_score_adj", number)) {
            give_up(kOom);
        }
    } else if (is_protected_from_oom()) {
        // The service's OOMScoreAdjust is for the agent, not for its tasks.
        write_text("/proc/self/oom_score_adj", "0");
    }
    sigset_t none;
    sigemptyset(&none);
    for (int s = 1; s < NSIG; ++s) {
        std::signal(s, SIG_DFL);
    }
    sigprocmask(SIG_SETMASK, &none, nullptr);
    char go = 0;
    ssize_t n = 0;
    do {
        n = read(kGateFd, &go, 1);
    } while (n < 0 && errno == EINTR);
    if (n != 1) {
        unlink(with.record.c_str());
        _exit(kNeverStartedExit);
    }
    enter_network(spec);
    const int own = spec.own_cwd && spec.change_user
                        ? open(spec.cwd.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)
                        : -1;
    switch_user(spec);
    if (!spec.cwd.empty() && chdir(spec.cwd.c_str()) != 0 && (own < 0 || fchdir(own) != 0)) {
        give_up(kDirectory);
    }
    umask(022);
    // Just written, a program may be held open a moment longer by a process that was born meanwhile
    // and has its parent's descriptors until it is another program itself.
    for (int i = 0; i < kBusyTries; ++i) {
        execve(spec.path.c_str(), argv, envp);
        if (errno != ETXTBSY) {
            break;
        }
        const timespec pause{0, kBusyPauseNs};
        nanosleep(&pause, nullptr);
    }
    if (const std::size_t size = spec.cwd.size(); errno == EACCES && own >= 0 &&
                                                  spec.path.compare(0, size, spec.cwd) == 0 &&
                                                  spec.path.c_str()[size] == '/') {
        execve(spec.path.c_str() + size + 1, argv, envp);
    }
    give_up(kExec);
}

std::vector<char*> pointers(const std::vector<std::string>& texts) {
    std::vector<char*> out;
    out.reserve(texts.size() + 1);
    for (const std::string& text : texts) {
        out.push_back(const_cast<char*>(text.c_str()));
    }
    out.push_back(nullptr);
    return out;
}

bool make_folders(const std::string& path) {
    for (std::size_t at = path.find('/', 1); at != std::string::npos; at = path.find('/', at + 1)) {
        mkdir(path.substr(0, at).c_str(), 0755);
    }
    return mkdir(path.c_str(), 0755) == 0 || errno == EEXIST;
}

/// Descriptor numbers 0 to 3 are the child's; anything else must lie above.
int above_three(int fd) {
    if (fd < 0 || fd > 3) {
        return fd;
    }
    const int moved = fcntl(fd, F_DUPFD_CLOEXEC, 4);
    close(fd);
    return moved;
}

/// As fork, and the parent gets a pidfd.
pid_t clone_into_cgroup(int cgroup_fd, int& pidfd) {
    clone_args args{};
    args.flags = CLONE_PIDFD | (cgroup_fd >= 0 ? CLONE_INTO_CGROUP : 0);
    args.pidfd = reinterpret_cast<std::uint64_t>(&pidfd);
    args.exit_signal = SIGCHLD;
    args.cgroup = cgroup_fd >= 0 ? static_cast<__u64>(cgroup_fd) : 0;
    return static_cast<pid_t>(syscall(SYS_clone3, &args, sizeof args));
}

/// The same without the control group. A child's number stays its own until it is reaped.
pid_t fork_with_pidfd(int& pidfd) {
    const pid_t pid = fork();
    if (pid <= 0) {
        return pid;
    }
    pidfd = static_cast<int>(syscall(SYS_pidfd_open, pid, 0));
    if (pidfd >= 0) {
        return pid;
    }
    const int error = errno;
    kill(pid, SIGKILL);
    waitpid(pid, nullptr, 0);
    errno = error;
    return -1;
}

}  // namespace

bool make_cgroups(const SpawnSpec& spec, SpawnFailure& failure) {
    if (spec.borrowed_cgroups) {
        return true;
    }
    for (const std::string& folder : spec.cgroups) {
        if (!make_folders(folder)) {
            failure = {errno, kCgroup};
            return false;
        }
    }
    if (!spec.cgroup2.empty() && !make_folders(spec.cgroup2)) {
        failure = {errno, kCgroup};
        return false;
    }
    for (const std::string& setting : spec.cgroup_settings) {
        const std::size_t at = setting.find('=');
        // A control file that this kernel lacks costs a limit, not the task: the driver decides
        // beforehand what is essential.
        if (at != std::string::npos) {
            write_text(setting.substr(0, at).c_str(), setting.c_str() + at + 1);
        }
    }
    return true;
}

SpawnedChild spawn(const SpawnSpec& spec, const SpawnWith& with, SpawnFailure& failure) {
    SpawnedChild child;
    int gate[2] = {-1, -1};
    const int null_fd = above_three(
        with.stdin_fd >= 0 ? fcntl(with.stdin_fd, F_DUPFD_CLOEXEC, 4)
                           : open("/dev/null", O_RDONLY | O_CLOEXEC)
    );
    if (null_fd < 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, gate) != 0) {
        failure = {errno, kPrepare};
        if (null_fd >= 0) {
            close(null_fd);
        }
        return child;
    }
    gate[1] = above_three(gate[1]);
    const int cgroup_fd =
        spec.cgroup2.empty() ? -1 : open(spec.cgroup2.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const std::vector<char*> argv = pointers(spec.argv);
    const std::vector<char*> envp = pointers(spec.env);

    if (!spec.cgroup2.empty() && cgroup_fd < 0) {
        failure = {errno, kCgroup};
    } else {
        child.pid = clone_into_cgroup(cgroup_fd, child.pidfd);
        // A seccomp filter cannot read clone3's flags, so Docker's and systemd's refuse it whole.
        const bool has_clone3 = child.pid >= 0 || errno != ENOSYS;
        if (!has_clone3) {
            child.pid = fork_with_pidfd(child.pidfd);
        }
        if (child.pid == 0) {
            const int fds[4] = {null_fd, with.stdout_fd, with.stderr_fd, gate[1]};
            become_task(spec, with, fds, argv.data(), envp.data(), has_clone3);
        }
        if (child.pid < 0) {
            failure = {errno, has_clone3 && cgroup_fd >= 0 ? kCgroup : kClone};
        }
    }
    close(null_fd);
    close(gate[1]);
    if (cgroup_fd >= 0) {
        close(cgroup_fd);
    }
    if (child.pid < 0) {
        close(gate[0]);
        return child;
    }
    fcntl(gate[0], F_SETFL, O_NONBLOCK);
    child.gate = gate[0];
    return child;
}

int signal_cgroups(const std::vector<std::string>& folders, int signal, pid_t except) {
    int reached = 0;
    for (const std::string& folder : folders) {
        const std::string path = folder + "/cgroup.procs";
        FILE* file = std::fopen(path.c_str(), "re");
        if (file == nullptr) {
            continue;
        }
        int pid = 0;
        while (std::fscanf(file, "%d", &pid) == 1) {
            if (pid > 0 && pid != except && kill(pid, signal) == 0) {
                ++reached;
            }
        }
        std::fclose(file);
    }
    return reached;
}

/// 0 if the process no longer exists.
static pid_t parent_of(pid_t pid) {
    char text[512] = {};
    std::snprintf(text, sizeof text, "/proc/%d/stat", pid);
    const int fd = open(text, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return 0;
    }
    const ssize_t size = read(fd, text, sizeof text - 1);
    close(fd);
    text[size > 0 ? size : 0] = 0;
    // The name in parentheses may contain any character.
    const char* after_name = std::strrchr(text, ')');
    int parent = 0;
    return after_name != nullptr && std::sscanf(after_name, ") %*c %d", &parent) == 1 ? parent : 0;
}

pid_t first_process_in(const std::string& cgroup, pid_t child) {
    FILE* file = std::fopen((cgroup + "/cgroup.procs").c_str(), "re");
    if (file == nullptr) {
        return child;
    }
    pid_t first = 0;
    for (int pid = 0; first != child && std::fscanf(file, "%d", &pid) == 1;) {
        first = pid == child || (first == 0 && parent_of(pid) == child) ? pid : first;
    }
    std::fclose(file);
    return first == 0 ? child : first;
}

void signal_each_process(const std::vector<std::string>& cgroups, const std::vector<pid_t>& more, int signal) {
    std::set<pid_t> processes(more.begin(), more.end());
    for (const std::string& folder : cgroups) {
        if (FILE* file = std::fopen((folder + "/cgroup.procs").c_str(), "re")) {
            for (int pid = 0; std::fscanf(file, "%d", &pid) == 1;) {
                processes.insert(pid);
            }
            std::fclose(file);
        }
    }
    // As systemd does, so that none reacts to another's exit before it has its own signal.
    for (const int step : {SIGSTOP, signal, SIGCONT}) {
        for (const pid_t pid : processes) {
            if (pid > 0) {
                kill(pid, step);
            }
        }
    }
}

int signal_session(pid_t session, int signal) {
    DIR* dir = opendir("/proc");
    if (dir == nullptr) {
        return 0;
    }
    // Collected before any signal, because the children of a dead leader get another parent.
    std::vector<std::pair<pid_t, pid_t>> processes;
    std::set<pid_t> sessions{session};
    while (const dirent* entry = readdir(dir)) {
        const auto pid = static_cast<pid_t>(std::strtol(entry->d_name, nullptr, 10));
        if (pid <= 0) {
            continue;
        }
        const pid_t own = getsid(pid);
        processes.emplace_back(pid, own);
        // crun 1.8 starts the command's session in an intermediate process, which then exits.
        const bool lost_its_leader = own > 0 && getsid(own) < 0 && getsid(session) == session;
        if ((own == pid || lost_its_leader) && parent_of(pid) == session) {
            sessions.insert(own);
        }
    }
    int reached = 0;
    for (const auto& [pid, own] : processes) {
        if (sessions.contains(own) && kill(pid, signal) == 0) {
            ++reached;
        }
    }
    closedir(dir);
    return reached;
}

}  // namespace nl::supervisor
