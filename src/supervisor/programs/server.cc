#include "supervisor/programs/server.h"

#include "supervisor/programs/fifo_folder.h"
#include "supervisor/programs/spawn.h"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace nl::supervisor {
namespace {

constexpr std::uint64_t kSerialMask = (1ULL << 56) - 1;

std::string read_boot_id() {
    char text[40] = {};
    const int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    const ssize_t n = fd < 0 ? 0 : read(fd, text, 36);
    if (fd >= 0) {
        close(fd);
    }
    return std::string(text, n > 0 ? static_cast<std::size_t>(n) : 0);
}

}  // namespace

Server::Server(int guardian_pid, int guardian_socket, std::uint64_t task_file_limit)
    : guardian_pid_(guardian_pid),
      guardian_socket_(guardian_socket),
      task_file_limit_(task_file_limit),
      boot_id_(read_boot_id()) {}

bool Server::open() {
    mkdir("tasks", 0700);
    make_fifo_folder();
    epoll_ = epoll_create1(EPOLL_CLOEXEC);
    guardian_fd_ = static_cast<int>(syscall(SYS_pidfd_open, guardian_pid_, 0));
    // A guardian that died before it could be watched: the parent is another by now.
    if (guardian_fd_ < 0 || getppid() != guardian_pid_) {
        guardian_lost_ = true;
    } else {
        watch(guardian_fd_, Source::Guardian, 0, EPOLLIN);
        fcntl(guardian_socket_, F_SETFD, FD_CLOEXEC);
        watch(guardian_socket_, Source::Notice, 0, EPOLLIN);
    }
    listener_ = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::strncpy(address.sun_path, kSocketName, sizeof address.sun_path - 1);
    unlink(kSocketName);
    if (epoll_ < 0 || listener_ < 0 || !journal_.ok() ||
        bind(listener_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
        chmod(kSocketName, 0600) != 0) {
        std::fprintf(stderr, "supervisor: cannot open its socket: %s\n", std::strerror(errno));
        return false;
    }
    // Adopt first, listen then: an agent that reaches us finds every task.
    adopt_all();
    if (listen(listener_, static_cast<int>(kMaxConnections)) != 0) {
        return false;
    }
    return watch(listener_, Source::Listener, 0, EPOLLIN);
}

bool Server::watch(int fd, Source source, std::uint64_t serial, std::uint32_t events) {
    epoll_event event{};
    event.events = events;
    event.data.u64 = static_cast<std::uint64_t>(source) << 56 | serial;
    return epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) == 0;
}

int Server::run() {
    if (guardian_lost_) {
        become_guardian();
    }
    epoll_event events[128];
    while (true) {
        timers();
        const int n = epoll_wait(epoll_, events, 128, timeout_ms());
        for (int i = 0; i < n; ++i) {
            dispatch(
                static_cast<Source>(events[i].data.u64 >> 56),
                events[i].data.u64 & kSerialMask,
                events[i].events
            );
        }
    }
}

bool Server::is_idle() const {
    if (!connections_.empty() || !removals_.empty()) {
        return false;
    }
    for (const auto& [serial, task] : tasks_) {
        if (task->state != Task::State::Exited) {
            return false;
        }
    }
    return true;
}

void Server::remove_own_files() {
    unlink(kSocketName);
    remove_fifo_folder();
}

void Server::leave() {
    remove_own_files();
    _exit(0);
}

void Server::dispatch(Source source, std::uint64_t serial, std::uint32_t events) {
    switch (source) {
        case Source::Listener:
            accept_agents();
            return;
        case Source::Guardian:
            become_guardian();
            return;
        case Source::Notice: {
            char bytes[256];
            const ssize_t n = recv(guardian_socket_, bytes, sizeof bytes, MSG_DONTWAIT);
            if (n == 0 || (n < 0 && errno != EAGAIN)) {
                // The guardian is gone; its pidfd says so too.
                epoll_ctl(epoll_, EPOLL_CTL_DEL, guardian_socket_, nullptr);
            }
            ++exits_since_compaction_;
            for (const std::uint64_t timed : timed_) {
                Task& task = *tasks_.at(timed);
                task.recheck_at_ns = task.recheck_at_ns != 0 ? 1 : 0;
            }
            return;
        }
        case Source::Connection:
            if ((events & EPOLLOUT) != 0) {
                flush(serial);
            }
            if ((events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0) {
                read_from(serial);
            }
            return;
        case Source::Pidfd:
        case Source::Gate:
        case Source::Stdout:
        case Source::Stderr: {
            // An event that was fetched in the same round as the task's end has nobody left.
            const auto at = tasks_.find(serial);
            if (at == tasks_.end()) {
                return;
            }
            Task& task = *at->second;
            if (source == Source::Gate) {
                gate_spoke(task);
            } else if (source == Source::Stdout) {
                pump(task, task.out, source);
            } else if (source == Source::Stderr) {
                pump(task, task.err, source);
            } else if (task.own_child) {
                reap_own(task);
            } else {
                look_for_exit(task);
            }
            return;
        }
    }
}

void Server::pump(Task& task, LogStream& stream, Source source) {
    if (stream.fd() >= 0 && stream.pump() == LogStream::Pumped::Stuck) {
        // The disk is full or the folder is gone. The task waits at its full FIFO; look again later
        // instead of spinning.
        epoll_event event{};
        event.data.u64 = static_cast<std::uint64_t>(source) << 56 | task.serial;
        epoll_ctl(epoll_, EPOLL_CTL_MOD, stream.fd(), &event);
        stuck_.push_back({task.serial, monotonic_ns() + kStuckPauseNs});
    }
}

bool Server::interrupt_tasks(std::int64_t now) {
    bool is_any_running = false;
    for (const auto& [serial, task] : tasks_) {
        if (task->state == Task::State::Exited || task->kill_signal == 0) {
            continue;
        }
        is_any_running = true;
        if (task->kill_at_ns == 0) {
            task->is_interrupted = true;
            task->kill_at_ns = now + task->kill_timeout_ns;
            timed_.insert(serial);
            syscall(SYS_pidfd_send_signal, task->pidfd, static_cast<int>(task->kill_signal), nullptr, 0);
        }
    }
    return is_any_running;
}

bool Server::terminate_tasks(std::int64_t now) {
    // A killed process that hangs on a dead file server must not hold up the machine.
    constexpr std::int64_t kMarginNs = 5'000'000'000;
    std::vector<std::string> cgroups;
    std::vector<pid_t> firsts;
    std::vector<pid_t> sessions;
    std::int64_t longest_timeout_ns = 0;
    for (const auto& [serial, task] : tasks_) {
        if (task->state != Task::State::Exited) {
            cgroups.insert(cgroups.end(), task->cgroups.begin(), task->cgroups.end());
            (task->cgroups.empty() ? sessions : firsts).push_back(task->pid);
            longest_timeout_ns = std::max(longest_timeout_ns, task->kill_timeout_ns);
        }
    }
    if (terminate_until_ns_ == 0) {
        note_shutdown_request();
        // The children of a sidecar's main task have a second timeout.
        terminate_until_ns_ = now + 2 * longest_timeout_ns + kMarginNs;
        signal_each_process(cgroups, firsts, SIGTERM);
        for (const pid_t session : sessions) {
            signal_session(session, SIGTERM);
        }
    }
    return (!firsts.empty() || !sessions.empty()) && now < terminate_until_ns_;
}

// Every process has been told to end, and systemd waits 90 seconds for those that do not: a task
// that ignores the signal, as the first process of a container does without a handler, and
// ourselves.
void Server::hurry_shutdown(std::int64_t now) {
    if (is_idle()) {
        leave();
    }
    interrupt_tasks(now);
    for (const auto& [serial, task] : tasks_) {
        if (task->state != Task::State::Exited && task->kill_at_ns == 0 &&
            task->kill_timeout_ns > 0) {
            task->kill_at_ns = now + task->kill_timeout_ns;
            timed_.insert(serial);
        }
    }
}

void Server::timers() {
    const std::int64_t now = monotonic_ns();
    std::vector<std::uint64_t> recheck;
    for (const std::uint64_t serial : timed_) {
        Task& task = *tasks_.at(serial);
        if (task.kill_at_ns != 0 && task.kill_at_ns <= now && !signal_other_processes(task)) {
            // Again in a while, should one process have slipped through between reading the group
            // and killing it.
            task.kill_at_ns = now + kStuckPauseNs;
            signal_all(task, SIGKILL);
        }
        if (task.recheck_at_ns != 0 && task.recheck_at_ns <= now) {
            recheck.push_back(serial);
        }
    }
    for (const std::uint64_t serial : recheck) {
        Task& task = *tasks_.at(serial);
        task.own_child ? reap_own(task) : look_for_exit(task);
    }
    for (Removal& removal : removals_) {
        if (removal.at_ns > now) {
            continue;
        }
        signal_cgroups(removal.folders, SIGKILL);
        std::erase_if(removal.folders, [](const std::string& folder) {
            return rmdir(folder.c_str()) == 0 || errno == ENOENT;
        });
        removal.at_ns = now + kCgroupRemovalPauseNs;
        if (!removal.folders.empty() && ++removal.tries >= kCgroupRemovalTries) {
            std::fprintf(
                stderr,
                "supervisor: cannot remove cgroup %s because it is still in use\n",
                removal.folders.front().c_str()
            );
            removal.folders.clear();
        }
    }
    std::erase_if(removals_, [](const Removal& removal) { return removal.folders.empty(); });
    for (Stuck& stuck : stuck_) {
        const auto at = stuck.at_ns <= now ? tasks_.find(stuck.serial) : tasks_.end();
        if (at == tasks_.end()) {
            continue;
        }
        for (const Source source : {Source::Stdout, Source::Stderr}) {
            const LogStream& stream = source == Source::Stdout ? at->second->out : at->second->err;
            epoll_event event{};
            event.events = EPOLLIN;
            event.data.u64 = static_cast<std::uint64_t>(source) << 56 | stuck.serial;
            if (stream.fd() >= 0) {
                epoll_ctl(epoll_, EPOLL_CTL_MOD, stream.fd(), &event);
            }
        }
    }
    std::erase_if(stuck_, [&](const Stuck& stuck) { return stuck.at_ns <= now; });
    // This comes after the work above, which may have been the last: no event would follow it.
    if (machine_shuts_down()) {
        hurry_shutdown(now);
    }
    // Ends that no agent has heard of are on the disk.
    idle_since_ns_ = !is_idle() ? 0 : idle_since_ns_ == 0 ? now : idle_since_ns_;
    if (idle_since_ns_ != 0 && now - idle_since_ns_ >= kIdleNs) {
        leave();
    }
    if (exits_since_compaction_ < kExitsBetweenCompactions) {
        return;
    }
    exits_since_compaction_ = 0;
    bool awaited = false;
    for (const auto& [serial, task] : tasks_) {
        awaited = awaited || (!task->own_child && task->state != Task::State::Exited);
    }
    if (!awaited) {
        found_.clear();
        journal_.read_new();
        journal_.maybe_compact();
    }
}

int Server::timeout_ms() const {
    std::int64_t at = idle_since_ns_ == 0 ? INT64_MAX : idle_since_ns_ + kIdleNs;
    for (const std::uint64_t serial : timed_) {
        const Task& task = *tasks_.at(serial);
        at = task.kill_at_ns != 0 && task.kill_at_ns < at ? task.kill_at_ns : at;
        at = task.recheck_at_ns != 0 && task.recheck_at_ns < at ? task.recheck_at_ns : at;
    }
    for (const Removal& removal : removals_) {
        at = removal.at_ns < at ? removal.at_ns : at;
    }
    for (const Stuck& stuck : stuck_) {
        at = stuck.at_ns < at ? stuck.at_ns : at;
    }
    if (at == INT64_MAX) {
        return -1;
    }
    const std::int64_t left = at - monotonic_ns();
    return left <= 0 ? 0 : static_cast<int>(left / 1'000'000) + 1;
}

void Server::become_guardian() {
    // The tasks stay children of this process through exec; the new guardian reaps them and starts
    // a supervisor that adopts them.
    // The FIFOs go along open, so that not a byte in them is lost in between; the guardian takes
    // its own hold and closes these.
    for (const auto& [serial, task] : tasks_) {
        for (const int fd : {task->out.fd(), task->err.fd()}) {
            if (fd >= 0) {
                fcntl(fd, F_SETFD, 0);
            }
        }
    }
    std::signal(SIGTERM, SIG_IGN);
    setenv("NL_TASK_FILE_LIMIT", std::to_string(task_file_limit_).c_str(), 1);
    char here[4096];
    if (getcwd(here, sizeof here) != nullptr) {
        execl("bin/guardian", "nomad-lite-guardian", here, nullptr);
    }
    std::fprintf(
        stderr,
        "supervisor: the guardian died and bin/guardian cannot be started: %s\n",
        std::strerror(errno)
    );
    // Without a guardian a supervisor still works; only its own death would lose exit codes. Stop
    // watching the dead one.
    if (guardian_fd_ >= 0) {
        epoll_ctl(epoll_, EPOLL_CTL_DEL, guardian_fd_, nullptr);
    }
}

}  // namespace nl::supervisor
