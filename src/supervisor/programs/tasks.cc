// The life of a task after its start: let go at the gate, signalled, ended. Its end is written to
// the journal before it is reaped, and told to every agent until one has acknowledged it.

#include "supervisor/programs/held.h"
#include "supervisor/programs/peak_memory.h"
#include "supervisor/programs/server.h"
#include "supervisor/programs/spawn.h"

#include <sys/epoll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <utility>

namespace nl::supervisor {
namespace {

volatile std::sig_atomic_t machine_ends = 0;

}  // namespace

void note_shutdown(int, siginfo_t* info, void*) {
    // It stops every process before it sends this, so that no task ends before we know.
    if (info->si_pid == 1) {
        machine_ends = 1;
    }
}

void note_shutdown_request() {
    machine_ends = 1;
}

bool machine_shuts_down() {
    return machine_ends != 0;
}

TaskInfo info_of(const Task& task) {
    TaskInfo info;
    info.id = task.id;
    info.pid = task.pid;
    info.start_time = static_cast<std::int64_t>(task.start_time);
    info.started_unix_ns = task.started_unix_ns;
    info.running = task.state != Task::State::Exited;
    return info;
}

std::string failure_text(const Task& task, const SpawnFailure& failure) {
    // A program beside a task has no group of its own: it enters the task's, which goes with it.
    if (task.cgroups.empty() && failure.step == kSpawnCgroupStep && failure.error == ENOENT) {
        return "the task is no longer running";
    }
    return std::string("cannot ") + kSpawnSteps[failure.step] + ": " + std::strerror(failure.error);
}

std::string exited_frame(const Task& task) {
    FieldWriter w;
    task.exit.write(w);
    return make_frame(Kind::Exited, 0, w.out());
}

ExitInfo Server::exit_from(const ExitRecord& record) {
    ExitInfo exit;
    exit.exit_code = record.exit_code;
    exit.signal = record.signal;
    exit.at_unix_ns = record.at_unix_ns;
    exit.user_ns = record.user_ns;
    exit.system_ns = record.system_ns;
    exit.max_rss_kb = record.max_rss_kb;
    return exit;
}

ExitInfo Server::exit_unknown() {
    ExitInfo exit;
    exit.unknown = true;
    exit.exit_code = -1;
    exit.at_unix_ns = unix_now_ns();
    return exit;
}

Task* Server::find(std::string_view id) {
    const auto at = by_id_.find(id);
    return at == by_id_.end() ? nullptr : tasks_.at(at->second).get();
}

void Server::gate_spoke(Task& task) {
    // A short task's end is often fetched in the same round, and has looked here already.
    if (task.gate < 0) {
        return;
    }
    SpawnFailure failure;
    const ssize_t n = read(task.gate, &failure, sizeof failure);
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    close(task.gate);
    task.gate = -1;
    const bool failed = n == static_cast<ssize_t>(sizeof failure);
    for (const auto& [connection, request] : std::exchange(task.spawn_waiters, {})) {
        if (failed) {
            fail(connection, request, failure.error, failure_text(task, failure));
        } else {
            FieldWriter w;
            info_of(task).write(w);
            send(connection, make_frame(Kind::Reply, request, w.out()));
        }
    }
    if (failed) {
        // It ends by itself at once; nobody is told of that end, and the id is free for another
        // try.
        task.destroy = true;
        by_id_.erase(task.id);
    } else {
        task.state = Task::State::Running;
    }
}

static bool is_terminated_by_shutdown(const Task& task) {
    return task.is_interrupted && task.kill_signal == SIGTERM && !task.cgroups.empty();
}

bool Server::signal_other_processes(Task& task) {
    if (!is_terminated_by_shutdown(task) || std::exchange(task.has_signaled_others, true)) {
        return false;
    }
    const std::string& cgroup = task.cgroups.front();
    if (signal_cgroups({cgroup}, SIGTERM, first_process_in(cgroup, task.pid)) == 0) {
        return false;
    }
    task.kill_at_ns = monotonic_ns() + task.kill_timeout_ns;
    return true;
}

bool Server::awaits_other_processes(Task& task) {
    signal_other_processes(task);
    if (!is_terminated_by_shutdown(task) || signal_cgroups(task.cgroups, 0) == 0) {
        return false;
    }
    epoll_ctl(epoll_, EPOLL_CTL_DEL, task.pidfd, nullptr);
    task.recheck_at_ns = monotonic_ns() + kRecheckNs;
    timed_.insert(task.serial);
    return true;
}

void Server::reap_own(Task& task) {
    constexpr int kPidfdType = 3;  // P_PIDFD
    const auto ended = wait_for(kPidfdType, task.pidfd, WEXITED | WNOHANG | WNOWAIT);
    if (!ended) {
        return;
    }
    if (awaits_other_processes(task)) {
        return;
    }
    if (task.gate >= 0) {
        gate_spoke(task);
        if (task.gate >= 0) {
            // Still open at its end: a descendant holds it. Cannot be, exec closes it; treat it as
            // started.
            close(task.gate);
            task.gate = -1;
        }
    }
    // While it is a zombie its pid and process group belong to it: kill the rest now. Then write
    // down, then reap.
    signal_all(task, SIGKILL);
    const ExitRecord record = make_record(*ended);
    if (!task.destroy) {
        journal_.append(record);
    }
    wait_for(kPidfdType, task.pidfd, WEXITED | WNOHANG);
    finish(task, exit_from(record));
}

bool Server::never_started(const Task& task, const ExitRecord& record) const {
    // It waited at the gate when our predecessor died, and removed its record itself: for the agent
    // it never was.
    return record.signal == 0 && record.exit_code == kNeverStartedExit &&
           access(record_path(task.serial).c_str(), F_OK) != 0;
}

void Server::read_journal() {
    for (const ExitRecord& record : journal_.read_new()) {
        found_[{record.pid, record.start_time}] = record;
    }
}

void Server::look_for_exit(Task& task) {
    if (awaits_other_processes(task)) {
        return;
    }
    // The guardian records an exit before it reaps, so the journal must be read after this check.
    const bool is_gone = start_time_of(task.pid) != task.start_time;
    read_journal();
    const auto at = found_.find({task.pid, task.start_time});
    if (at != found_.end()) {
        const ExitRecord record = at->second;
        found_.erase(at);
        task.recheck_at_ns = 0;
        task.destroy = task.destroy || never_started(task, record);
        signal_cgroups(task.cgroups, SIGKILL);
        finish(task, exit_from(record));
        return;
    }
    if (is_gone) {
        // Gone without a record: the guardian that should have reaped it was dead.
        task.recheck_at_ns = 0;
        signal_cgroups(task.cgroups, SIGKILL);
        finish(task, exit_unknown());
        return;
    }
    // A zombie that the guardian has not got to. Its pidfd stays readable, so it is no use to wait
    // for that.
    epoll_ctl(epoll_, EPOLL_CTL_DEL, task.pidfd, nullptr);
    task.recheck_at_ns = monotonic_ns() + kRecheckNs;
    timed_.insert(task.serial);
}

void Server::finish(Task& task, ExitInfo exit) {
    if (task.out.fd() >= 0 || task.err.fd() >= 0) {
        task.out.finish();
        task.err.finish();
        send_hold(guardian_socket_, {0, task.serial}, nullptr, 0);
    }
    if (std::exchange(task.has_kept_spec, false)) {
        send_hold(guardian_socket_, {0, task.serial | kSpecHold}, nullptr, 0);
    }
    ++exits_since_compaction_;
    timed_.erase(task.serial);
    task.recheck_at_ns = 0;
    close(task.pidfd);
    task.pidfd = -1;
    task.kill_at_ns = 0;
    task.state = Task::State::Exited;
    exit = machine_ends != 0 || task.is_interrupted ? exit_unknown() : std::move(exit);
    exit.id = task.id;
    // The kernel has reported only the largest process.
    const std::optional<std::int64_t> peak_kb = peak_memory_kb(task.cgroups);
    exit.largest_process_kb = exit.max_rss_kb;
    exit.max_rss_kb = std::max(exit.max_rss_kb, peak_kb.value_or(0));
    exit.has_cgroup_peak = peak_kb.has_value();
    task.exit = std::move(exit);
    remove_cgroups(std::exchange(task.cgroups, {}));
    if (task.destroy) {
        for (const auto& [connection, request] : std::exchange(task.destroy_waiters, {})) {
            send(connection, make_frame(Kind::Reply, request, ""));
        }
        erase(task.serial);
        return;
    }
    add_to_record(task);
    const std::string frame = exited_frame(task);
    std::vector<std::uint64_t> told;
    for (const auto& [serial, connection] : connections_) {
        if (connection.greeted) {
            told.push_back(serial);
        }
    }
    for (const std::uint64_t serial : told) {
        send(serial, frame);
    }
}

void Server::erase(std::uint64_t serial) {
    const auto at = tasks_.find(serial);
    unlink(record_path(serial).c_str());
    timed_.erase(serial);
    const auto named = by_id_.find(at->second->id);
    if (named != by_id_.end() && named->second == serial) {
        by_id_.erase(named);
    }
    tasks_.erase(at);
}

int Server::signal_all(Task& task, int signal) {
    // A group of a container runtime does not hold the first process, which is signalled besides.
    // Sessions come before the process group: they are found through the living first process.
    int reached = task.cgroups.empty() ? signal_session(task.pid, signal)
                                       : signal_cgroups(task.cgroups, signal);
    const bool first_is_inside = reached > 0 && !task.owns_cgroups && !task.cgroups.empty();
    if (!first_is_inside) {
        reached += kill(-task.pid, signal) == 0 ? 1 : 0;
    }
    return reached;
}

void Server::remove_cgroups(std::vector<std::string> folders) {
    std::erase_if(folders, [](const std::string& folder) {
        return rmdir(folder.c_str()) == 0 || errno == ENOENT;
    });
    if (!folders.empty()) {
        removals_.push_back({std::move(folders), 0, monotonic_ns() + kCgroupRemovalPauseNs});
    }
}

}  // namespace nl::supervisor
