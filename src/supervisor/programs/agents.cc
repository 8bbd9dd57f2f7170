// What the supervisor says to agents: connections on its socket, frames in and out, and each
// request they make. A start is answered when the child was let go (tasks.cc).

#include "supervisor/programs/held.h"
#include "supervisor/programs/server.h"
#include "supervisor/programs/spawn.h"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <utility>

namespace nl::supervisor {
namespace {

std::string fifo_path(std::uint64_t serial, const char* end) {
    return "fifo/" + std::to_string(serial) + end;
}

/// One end of a redirected stream. Opened without blocking, so that a pipe nobody holds costs the
/// task and not the supervisor; the task itself gets it blocking.
int open_end(const std::string& path, int mode, const SpawnSpec& spec) {
    const int access = spec.controlling_terminal ? O_RDWR : mode;
    const int fd = ::open(path.c_str(), access | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0) {
        fcntl(fd, F_SETFL, access);
    }
    return fd;
}

}  // namespace

void Server::accept_agents() {
    while (true) {
        const int fd = accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd < 0) {
            return;
        }
        ucred peer{};
        socklen_t size = sizeof peer;
        const bool known = getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
                           (peer.uid == 0 || peer.uid == geteuid());
        if (!known || connections_.size() >= kMaxConnections) {
            close(fd);
            continue;
        }
        const std::uint64_t serial = next_serial_++;
        connections_[serial].fd = fd;
        watch(fd, Source::Connection, serial, EPOLLIN);
    }
}

void Server::read_from(std::uint64_t serial) {
    const auto at = connections_.find(serial);
    if (at == connections_.end()) {
        return;
    }
    char bytes[65536];
    const ssize_t n = read(at->second.fd, bytes, sizeof bytes);
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    if (n <= 0) {
        drop(serial);
        return;
    }
    at->second.in.append(bytes, static_cast<std::size_t>(n));
    // Taken out, so that serving may drop the connection.
    std::string in = std::move(at->second.in);
    std::size_t used = 0;
    while (connections_.count(serial) != 0) {
        const std::string_view rest = std::string_view(in).substr(used);
        const auto header = peek_header(rest);
        if (header && header->length > kMaxFrameBytes) {
            drop(serial);
            return;
        }
        if (!header || rest.size() < kFrameHeaderBytes + header->length) {
            break;
        }
        serve(serial, *header, rest.substr(kFrameHeaderBytes, header->length));
        used += kFrameHeaderBytes + header->length;
    }
    const auto still = connections_.find(serial);
    if (still != connections_.end()) {
        in.erase(0, used);
        still->second.in = std::move(in);
    }
}

void Server::send(std::uint64_t connection, std::string_view frame) {
    const auto at = connections_.find(connection);
    if (at == connections_.end()) {
        return;
    }
    if (at->second.out.size() + frame.size() > kMaxUnsentBytes) {
        drop(connection);
        return;
    }
    at->second.out.append(frame);
    flush(connection);
}

void Server::flush(std::uint64_t serial) {
    const auto at = connections_.find(serial);
    if (at == connections_.end()) {
        return;
    }
    Connection& c = at->second;
    while (!c.out.empty()) {
        const ssize_t n = ::send(c.fd, c.out.data(), c.out.size(), MSG_NOSIGNAL);
        if (n < 0 && errno == EINTR) {
            continue;
        }
        if (n < 0 && errno != EAGAIN) {
            drop(serial);
            return;
        }
        if (n < 0) {
            break;
        }
        c.out.erase(0, static_cast<std::size_t>(n));
    }
    if (c.wants_write == c.out.empty()) {
        c.wants_write = !c.out.empty();
        epoll_event event{};
        event.events = EPOLLIN | (c.wants_write ? static_cast<std::uint32_t>(EPOLLOUT) : 0U);
        event.data.u64 = static_cast<std::uint64_t>(Source::Connection) << 56 | serial;
        epoll_ctl(epoll_, EPOLL_CTL_MOD, c.fd, &event);
    }
}

void Server::drop(std::uint64_t serial) {
    const auto at = connections_.find(serial);
    if (at != connections_.end()) {
        close(at->second.fd);
        connections_.erase(at);
    }
}

void Server::fail(std::uint64_t connection, std::uint64_t request, int error, std::string message) {
    Words words;
    words.error = error;
    words.message = std::move(message);
    send(connection, make_frame(Kind::Failure, request, words.encode()));
}

void Server::serve(std::uint64_t connection, const FrameHeader& header, std::string_view payload) {
    if (header.kind == Kind::Spawn) {
        const auto spec = SpawnSpec::decode(payload);
        if (!spec || spec->id.empty() || spec->path.empty() || spec->argv.empty()) {
            fail(connection, header.id, EINVAL, "the supervisor received a malformed request to start a task");
            return;
        }
        on_spawn(connection, header.id, *spec);
        return;
    }
    const Words words = Words::decode(payload);
    switch (header.kind) {
        case Kind::Hello:
            on_hello(connection, header.id, words);
            return;
        case Kind::Signal:
            on_signal(connection, header.id, words);
            return;
        case Kind::Stop:
            on_stop(connection, header.id, words);
            return;
        case Kind::Destroy:
            on_destroy(connection, header.id, words);
            return;
        case Kind::Ack:
            on_ack(connection, header.id, words);
            return;
        case Kind::List:
            on_list(connection, header.id);
            return;
        case Kind::Shutdown:
            for (const auto& [serial, task] : tasks_) {
                if (task->state != Task::State::Exited) {
                    fail(connection, header.id, EBUSY, "tasks are running");
                    return;
                }
            }
            if (!removals_.empty()) {
                fail(
                    connection, header.id, EBUSY, "the cgroups of exited tasks are still being removed"
                );
                return;
            }
            // Whoever gets the reply may remove the directory.
            remove_own_files();
            send(connection, make_frame(Kind::Reply, header.id, ""));
            _exit(0);
        case Kind::Interrupt:
            if (interrupt_tasks(monotonic_ns())) {
                fail(connection, header.id, EBUSY, "tasks are stopping");
            } else {
                send(connection, make_frame(Kind::Reply, header.id, ""));
            }
            return;
        case Kind::Terminate:
            if (terminate_tasks(monotonic_ns())) {
                fail(connection, header.id, EBUSY, "tasks are stopping");
            } else {
                send(connection, make_frame(Kind::Reply, header.id, ""));
            }
            return;
        case Kind::Restart:
            send(connection, make_frame(Kind::Reply, header.id, ""));
            _exit(75);
        case Kind::Spawn:
        case Kind::Reply:
        case Kind::Failure:
        case Kind::TaskInfo:
        case Kind::Exited:
            break;
    }
    fail(connection, header.id, ENOSYS, "this supervisor does not support the request");
}

void Server::on_hello(std::uint64_t connection, std::uint64_t request, const Words& words) {
    Words answer;
    answer.version = words.version < kProtocolVersion ? words.version : kProtocolVersion;
    answer.supervisor_pid = getpid();
    answer.guardian_pid = guardian_pid_;
    send(connection, make_frame(Kind::Reply, request, answer.encode()));
    const auto at = connections_.find(connection);
    if (at == connections_.end() || at->second.greeted) {
        return;
    }
    at->second.greeted = true;
    for (const auto& [serial, task] : tasks_) {
        if (task->state == Task::State::Exited) {
            send(connection, exited_frame(*task));
        }
    }
}

void Server::on_spawn(std::uint64_t connection, std::uint64_t request, const SpawnSpec& spec) {
    if (Task* known = find(spec.id); known != nullptr) {
        answer_known(connection, request, *known);
        return;
    }
    if (tasks_.size() >= kMaxTasks) {
        fail(connection, request, EAGAIN, "the node's supervisor has reached its limit of 32768 tasks");
        return;
    }
    std::unique_ptr<Task> task = make_task(spec, next_serial_++);
    if (!open_logs(*task, spec)) {
        const int error = errno;
        task->out.finish();
        task->err.finish();
        fail(
            connection,
            request,
            error,
            std::string("cannot open the task's log files: ") + std::strerror(error)
        );
        return;
    }
    hold(*task);
    SpawnFailure failure;
    const SpawnedChild child = spawn_child(*task, spec, failure);
    if (child.pid < 0) {
        task->out.finish();
        task->err.finish();
        send_hold(guardian_socket_, {0, task->serial}, nullptr, 0);
        remove_cgroups(task->cgroups);
        fail(connection, request, failure.error, failure_text(*task, failure));
        return;
    }
    task->pid = child.pid;
    task->pidfd = child.pidfd;
    task->gate = child.gate;
    task->start_time = start_time_of(child.pid);
    task->started_unix_ns = unix_now_ns();
    task->spawn_waiters.emplace_back(connection, request);
    if (spec.is_kept) {
        keep_spec(*task, spec);
    }
    Task& t = *task;
    by_id_[t.id] = t.serial;
    tasks_[t.serial] = std::move(task);
    open_gate(connection, request, t);
}

void Server::answer_known(std::uint64_t connection, std::uint64_t request, Task& known) {
    if (known.destroy) {
        fail(connection, request, EBUSY, "the task is being destroyed");
        return;
    }
    if (known.state == Task::State::Starting) {
        known.spawn_waiters.emplace_back(connection, request);
        return;
    }
    FieldWriter w;
    info_of(known).write(w);
    send(connection, make_frame(Kind::Reply, request, w.out()));
    if (known.state == Task::State::Exited) {
        send(connection, exited_frame(known));
    }
}

std::unique_ptr<Task> Server::make_task(const SpawnSpec& spec, std::uint64_t serial) {
    auto task = std::make_unique<Task>();
    task->id = spec.id;
    task->serial = serial;
    task->own_child = true;
    if (!spec.borrowed_cgroups) {
        task->cgroups = spec.cgroups;
        if (!spec.cgroup2.empty()) {
            task->cgroups.push_back(spec.cgroup2);
        }
    }
    task->cgroups.insert(task->cgroups.end(), spec.owned_cgroups.begin(), spec.owned_cgroups.end());
    task->owns_cgroups = !spec.owned_cgroups.empty();
    task->stdout_prefix = spec.stdout_prefix;
    task->stderr_prefix = spec.stderr_prefix;
    task->log_max_files = spec.log_max_files;
    task->log_max_bytes = spec.log_max_bytes;
    task->kill_timeout_ns = spec.kill_timeout_ns;
    task->kill_signal = spec.kill_signal;
    return task;
}

bool Server::open_logs(Task& task, const SpawnSpec& spec) {
    if (!spec.stdout_path.empty()) {
        task.stdout_prefix.clear();
        task.stderr_prefix.clear();
        return true;
    }
    const auto open_stream = [&](LogStream& stream, const char* ending, const std::string& prefix) {
        return stream.open(
            fifo_path(task.serial, ending),
            prefix,
            spec.log_max_files,
            spec.log_max_bytes,
            spec.has_lazy_logs
        );
    };
    return open_stream(task.out, ".out", spec.stdout_prefix) &&
           open_stream(task.err, ".err", spec.stderr_prefix);
}

SpawnedChild Server::spawn_child(Task& task, const SpawnSpec& spec, SpawnFailure& failure) {
    const bool redirected = !spec.stdout_path.empty();
    const int in = redirected ? open_end(spec.stdin_path, O_RDONLY, spec) : -1;
    const int out =
        redirected ? open_end(spec.stdout_path, O_WRONLY, spec) : task.out.open_task_end();
    const int err =
        redirected ? open_end(spec.stderr_path, O_WRONLY, spec) : task.err.open_task_end();
    SpawnedChild child;
    if (out < 0 || err < 0 || (redirected && in < 0)) {
        failure = {errno, 8};
    } else if (make_cgroups(spec, failure)) {
        child = spawn(spec, {out, err, task_file_limit_, record_path(task.serial), in}, failure);
    }
    for (const int fd : {in, out, err}) {
        if (fd >= 0) {
            close(fd);
        }
    }
    return child;
}

void Server::open_gate(std::uint64_t connection, std::uint64_t request, Task& t) {
    if (!write_record(t)) {
        // Nobody could find it again: end it before it begins (closing the gate does).
        const int error = errno;
        close(t.gate);
        t.gate = -1;
        t.spawn_waiters.clear();
        t.destroy = true;
        by_id_.erase(t.id);
        watch(t.pidfd, Source::Pidfd, t.serial, EPOLLIN);
        fail(
            connection,
            request,
            error,
            std::string("cannot write the task's record: ") + std::strerror(error)
        );
        return;
    }
    watch(t.pidfd, Source::Pidfd, t.serial, EPOLLIN);
    watch(t.gate, Source::Gate, t.serial, EPOLLIN);
    if (t.out.fd() >= 0) {
        watch(t.out.fd(), Source::Stdout, t.serial, EPOLLIN);
    }
    if (t.err.fd() >= 0) {
        watch(t.err.fd(), Source::Stderr, t.serial, EPOLLIN);
    }
    const ssize_t ignored = ::send(t.gate, "g", 1, MSG_NOSIGNAL);
    static_cast<void>(ignored);
}

void Server::on_signal(std::uint64_t connection, std::uint64_t request, const Words& words) {
    Task* task = find(words.id);
    if (task == nullptr || task->state == Task::State::Exited) {
        fail(connection, request, ESRCH, "the task is not running");
        return;
    }
    const auto number = static_cast<int>(words.signal);
    const bool sent = words.whole
                          ? signal_all(*task, number) > 0
                          : syscall(SYS_pidfd_send_signal, task->pidfd, number, nullptr, 0) == 0;
    if (!sent) {
        const int error = errno;
        fail(
            connection,
            request,
            error,
            std::string("cannot signal the task: ") + std::strerror(error)
        );
        return;
    }
    send(connection, make_frame(Kind::Reply, request, ""));
}

void Server::on_stop(std::uint64_t connection, std::uint64_t request, const Words& words) {
    Task* task = find(words.id);
    if (task != nullptr && task->state != Task::State::Exited) {
        if (words.timeout_ns > 0) {
            // Said again, the first deadline stands unless the new one is nearer.
            const std::int64_t at = monotonic_ns() + words.timeout_ns;
            const bool first = task->kill_at_ns == 0;
            const bool nearer = first || at < task->kill_at_ns;
            task->kill_at_ns = nearer ? at : task->kill_at_ns;
            timed_.insert(task->serial);
            if (first) {
                syscall(
                    SYS_pidfd_send_signal, task->pidfd, static_cast<int>(words.signal), nullptr, 0
                );
            }
            if (nearer) {
                add_to_record(*task);
            }
        } else {
            signal_all(*task, SIGKILL);
        }
    }
    send(connection, make_frame(Kind::Reply, request, ""));
}

void Server::on_destroy(std::uint64_t connection, std::uint64_t request, const Words& words) {
    Task* task = find(words.id);
    if (task == nullptr || task->state == Task::State::Exited) {
        if (task != nullptr) {
            erase(task->serial);
        }
        send(connection, make_frame(Kind::Reply, request, ""));
        return;
    }
    task->destroy = true;
    task->destroy_waiters.emplace_back(connection, request);
    signal_all(*task, SIGKILL);
}

void Server::on_ack(std::uint64_t connection, std::uint64_t request, const Words& words) {
    Task* task = find(words.id);
    if (task != nullptr && task->state == Task::State::Exited) {
        erase(task->serial);
    }
    send(connection, make_frame(Kind::Reply, request, ""));
}

void Server::on_list(std::uint64_t connection, std::uint64_t request) {
    for (const auto& [serial, task] : tasks_) {
        FieldWriter w;
        info_of(*task).write(w);
        send(connection, make_frame(Kind::TaskInfo, request, w.out()));
    }
    send(connection, make_frame(Kind::Reply, request, ""));
}

}  // namespace nl::supervisor
