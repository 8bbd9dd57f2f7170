// What a supervisor leaves to its successor, and does with the tasks of its predecessor: a record
// of each task, and its output pipes held open by the guardian.

#include "supervisor/programs/held.h"
#include "supervisor/programs/server.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <utility>

namespace nl::supervisor {
namespace {

constexpr std::size_t kMaxRecordBytes = 1U << 20;

std::string read_all(const std::string& path) {
    std::string out;
    const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return out;
    }
    char bytes[4096];
    ssize_t n = 0;
    while (out.size() < kMaxRecordBytes && (n = read(fd, bytes, sizeof bytes)) > 0) {
        out.append(bytes, static_cast<std::size_t>(n));
    }
    close(fd);
    return out;
}

}  // namespace

std::string Server::record_path(std::uint64_t serial) const {
    return "tasks/" + std::to_string(serial);
}

void Server::add_to_record(const Task& task) {
    // Later fields go before earlier ones. One small write is whole or does not happen; files made
    // and removed for every change would cost more than the start of a task.
    FieldWriter w;
    w.number(55, task.kill_at_ns);
    if (task.state == Task::State::Exited) {
        w.number(58, 1);
        task.exit.write(w);
    }
    const int fd = ::open(record_path(task.serial).c_str(), O_WRONLY | O_APPEND | O_CLOEXEC);
    const bool written = fd >= 0 && write(fd, w.out().data(), w.out().size()) ==
                                        static_cast<ssize_t>(w.out().size());
    if (fd >= 0) {
        close(fd);
    }
    if (!written) {
        write_record(task);
    }
}

bool Server::write_record(const Task& task) {
    FieldWriter w;
    info_of(task).write(w);
    w.text(50, task.stdout_prefix);
    w.text(51, task.stderr_prefix);
    w.number(52, task.log_max_files);
    w.number(53, task.log_max_bytes);
    w.list(54, task.cgroups);
    w.number(55, task.kill_at_ns);
    w.text(56, boot_id_);
    w.number(57, task.owns_cgroups ? 1 : 0);
    w.number(59, task.kill_timeout_ns);
    w.number(68, task.kill_signal);
    w.number(69, task.has_kept_spec ? 1 : 0);
    if (task.state == Task::State::Exited) {
        task.exit.write(w);
    }
    const std::string path = record_path(task.serial);
    if (task.state == Task::State::Starting) {
        // Nobody has read it yet, and the task waits: half of one is as good as none.
        const int fresh = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        const bool written = fresh >= 0 && write(fresh, w.out().data(), w.out().size()) ==
                                               static_cast<ssize_t>(w.out().size());
        if (fresh >= 0) {
            close(fresh);
        }
        if (written) {
            return true;
        }
    }
    const std::string temporary = path + ".new";
    const int fd = ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) {
        return false;
    }
    const ssize_t n = write(fd, w.out().data(), w.out().size());
    close(fd);
    if (n != static_cast<ssize_t>(w.out().size())) {
        unlink(temporary.c_str());
        errno = ENOSPC;
        return false;
    }
    return rename(temporary.c_str(), path.c_str()) == 0;
}

void Server::hold(const Task& task) {
    int fds[2];
    std::size_t count = 0;
    for (const int fd : {task.out.fd(), task.err.fd()}) {
        if (fd >= 0) {
            fds[count++] = fd;
        }
    }
    // Fails only without a guardian, and then there is nobody to hold it.
    if (count > 0) {
        send_hold(guardian_socket_, {1, task.serial}, fds, count);
    }
}

void Server::keep_spec(Task& task, const SpawnSpec& spec) const {
    const int fd = memfd_create((kKeptSpecName + std::to_string(task.pid)).c_str(), MFD_CLOEXEC);
    if (fd < 0) {
        return;
    }
    const std::string bytes = spec.encode();
    task.has_kept_spec =
        write(fd, bytes.data(), bytes.size()) == static_cast<ssize_t>(bytes.size()) &&
        send_hold(guardian_socket_, {1, task.serial | kSpecHold}, &fd, 1);
    close(fd);
}

void Server::adopt_all() {
    std::vector<std::uint64_t> serials;
    if (DIR* dir = opendir("tasks"); dir != nullptr) {
        while (const dirent* entry = readdir(dir)) {
            char* end = nullptr;
            const unsigned long long serial = std::strtoull(entry->d_name, &end, 10);
            if (serial != 0 && *end == 0) {
                serials.push_back(serial);
            } else if (std::strstr(entry->d_name, ".new") != nullptr) {
                unlink((std::string("tasks/") + entry->d_name).c_str());
            }
        }
        closedir(dir);
    }
    for (const std::uint64_t serial : serials) {
        next_serial_ = serial >= next_serial_ ? serial + 1 : next_serial_;
    }
    read_journal();
    for (const std::uint64_t serial : serials) {
        adopt(record_path(serial), serial);
    }
    // FIFOs of tasks that were never let go.
    if (DIR* dir = opendir("fifo"); dir != nullptr) {
        while (const dirent* entry = readdir(dir)) {
            const unsigned long long serial = std::strtoull(entry->d_name, nullptr, 10);
            if (serial != 0 && tasks_.count(serial) == 0) {
                unlink((std::string("fifo/") + entry->d_name).c_str());
            }
        }
        closedir(dir);
    }
}

void Server::adopt(const std::string& file, std::uint64_t serial) {
    auto task = std::make_unique<Task>();
    TaskInfo info;
    std::string boot_id;
    bool ended = false;
    const std::string text = read_all(file);
    FieldReader r(text);
    while (r.next()) {
        info.read(r);
        task->exit.read(r);
        switch (r.tag()) {
            case 50:
                task->stdout_prefix = r.text();
                break;
            case 51:
                task->stderr_prefix = r.text();
                break;
            case 52:
                task->log_max_files = r.number();
                break;
            case 53:
                task->log_max_bytes = r.number();
                break;
            case 54:
                task->cgroups.push_back(r.text());
                break;
            case 55:
                task->kill_at_ns = r.number();
                break;
            case 56:
                boot_id = r.text();
                break;
            case 57:
                task->owns_cgroups = r.number() != 0;
                break;
            case 58:
                ended = r.number() != 0;
                break;
            case 59:
                task->kill_timeout_ns = r.number();
                break;
            case 68:
                task->kill_signal = r.number();
                break;
            case 69:
                task->has_kept_spec = r.number() != 0;
                break;
            default:
                break;
        }
    }
    if (r.damaged() || info.id.empty() || by_id_.count(info.id) != 0) {
        unlink(file.c_str());
        return;
    }
    task->id = info.id;
    task->serial = serial;
    task->pid = static_cast<int>(info.pid);
    task->start_time = static_cast<std::uint64_t>(info.start_time);
    task->started_unix_ns = info.started_unix_ns;
    Task& t = *task;
    by_id_[t.id] = serial;
    tasks_[serial] = std::move(task);
    if (!info.running || ended) {
        t.state = Task::State::Exited;
        // Its end was written before its control groups were gone, perhaps.
        remove_cgroups(std::exchange(t.cgroups, {}));
        return;
    }
    t.state = Task::State::Running;
    t.out.open(
        "fifo/" + std::to_string(serial) + ".out", t.stdout_prefix, t.log_max_files, t.log_max_bytes
    );
    t.err.open(
        "fifo/" + std::to_string(serial) + ".err", t.stderr_prefix, t.log_max_files, t.log_max_bytes
    );
    t.pidfd = static_cast<int>(syscall(SYS_pidfd_open, t.pid, 0));
    hold(t);
    if (t.kill_at_ns != 0) {
        timed_.insert(serial);
    }
    // Process numbers of another boot mean other processes.
    if (t.pidfd < 0 || boot_id != boot_id_ || start_time_of(t.pid) != t.start_time) {
        // It may have exited since the journal was last read.
        read_journal();
        const auto at = boot_id == boot_id_ ? found_.find({t.pid, t.start_time}) : found_.end();
        t.destroy = at != found_.end() && never_started(t, at->second);
        finish(t, at != found_.end() ? exit_from(at->second) : exit_unknown());
        return;
    }
    watch(t.pidfd, Source::Pidfd, serial, EPOLLIN);
    if (t.out.fd() >= 0) {
        watch(t.out.fd(), Source::Stdout, serial, EPOLLIN);
    }
    if (t.err.fd() >= 0) {
        watch(t.err.fd(), Source::Stderr, serial, EPOLLIN);
    }
}

}  // namespace nl::supervisor
