#include "backup/writer_pause.h"

#include "base/strings.h"
#include "io/clock.h"
#include "io/files.h"

#include <fmt/format.h>
#include <sys/ptrace.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <cstring>
#include <map>
#include <set>

namespace nl::backup {
namespace {

/// A thread in an uninterruptible wait stops before it runs its own code again, so it is not
/// awaited for longer than this.
constexpr Duration kThreadStopTimeout = milliseconds(500);
constexpr std::chrono::milliseconds kThreadStopPoll{1};

std::vector<pid_t> numbered_entries(const std::string& directory) {
    std::vector<pid_t> out;
    for (const std::string& name :
         io::list_directory(directory).value_or(std::vector<std::string>())) {
        pid_t id = 0;
        if (std::from_chars(name.data(), name.data() + name.size(), id).ec == std::errc()) {
            out.push_back(id);
        }
    }
    return out;
}

/// A task of any driver has its allocation's ID in its cgroup or in the source of its /alloc mount.
bool is_process_of(pid_t pid, const std::vector<std::string>& alloc_ids) {
    constexpr std::size_t kRootField = 3;
    constexpr std::size_t kPointField = 4;
    std::string places = io::read_file(fmt::format("/proc/{}/cgroup", pid)).value_or("");
    const std::string mounts = io::read_file(fmt::format("/proc/{}/mountinfo", pid)).value_or("");
    for (const std::string_view line : strings::split(mounts, "\n")) {
        const auto fields = strings::split(line, " ");
        if (fields.size() > kPointField && fields[kPointField] == "/alloc") {
            places += fields[kRootField];
        }
    }
    return std::ranges::any_of(alloc_ids, [&](const std::string& id) {
        return places.contains(id);
    });
}

/// Returns true if the thread is stopped or has exited.
bool is_thread_still(pid_t thread) {
    const std::string status = io::read_file(fmt::format("/proc/{}/stat", thread)).value_or("");
    const std::size_t name_end = status.rfind(") ");
    return name_end == std::string::npos || std::string_view("tTZX").contains(status[name_end + 2]);
}

/// The threads stay stopped until the thread that calls stop_all() exits. It never waits for them,
/// so that a signal that one of them was about to receive is still delivered.
class ThreadStopper {
public:
    explicit ThreadStopper(std::vector<std::string> alloc_ids) : alloc_ids_(std::move(alloc_ids)) {
        // This is the slow part, so it comes before anything is stopped.
        find_processes();
    }

    /// Returns why a thread could not be stopped, or "".
    std::string stop_all(Instant deadline) {
        // A thread may create others until it has stopped.
        while (interrupt_new_threads() && io::now() < deadline) {
            const Instant end = std::min(deadline, io::now() + kThreadStopTimeout);
            while (!std::ranges::all_of(threads_, is_thread_still) && io::now() < end) {
                std::this_thread::sleep_for(kThreadStopPoll);
            }
            find_processes();
        }
        return threads_.empty() && problem_.empty() ? "none of their processes was found"
                                                    : problem_;
    }

private:
    void find_processes() {
        for (const pid_t pid : numbered_entries("/proc")) {
            if (pid != ::getpid() && !is_writer_.contains(pid)) {
                is_writer_[pid] = is_process_of(pid, alloc_ids_);
            }
        }
    }

    /// Returns false if there were none.
    bool interrupt_new_threads() {
        const std::size_t known = threads_.size();
        for (const auto& [pid, is_writer] : is_writer_) {
            if (!is_writer) {
                continue;
            }
            for (const pid_t thread : numbered_entries(fmt::format("/proc/{}/task", pid))) {
                if (threads_.insert(thread).second) {
                    interrupt(thread);
                }
            }
        }
        return threads_.size() > known;
    }

    void interrupt(pid_t thread) {
        if (::ptrace(PTRACE_SEIZE, thread, nullptr, nullptr) == 0 &&
            ::ptrace(PTRACE_INTERRUPT, thread, nullptr, nullptr) == 0) {
            return;
        }
        if (const int error = errno; !is_thread_still(thread)) {
            problem_ = fmt::format("ptrace of process {} failed: {}", thread, std::strerror(error));
        }
    }

    std::vector<std::string> alloc_ids_;
    std::map<pid_t, bool> is_writer_;
    std::set<pid_t> threads_;
    std::string problem_;
};

}  // namespace

WriterPause::WriterPause(const std::vector<std::string>& alloc_ids, Duration limit) {
    std::promise<std::string> stopped;
    auto outcome = stopped.get_future();
    tracer_ = std::thread(
        [alloc_ids, limit, stopped = std::move(stopped), resumed = resume_.get_future()]() mutable {
            ThreadStopper stopper(alloc_ids);
            const Instant deadline = io::now() + limit;
            stopped.set_value(stopper.stop_all(deadline));
            resumed.wait_for(std::chrono::nanoseconds((deadline - io::now()).ns));
        }
    );
    problem_ = outcome.get();
}

WriterPause::~WriterPause() {
    resume_.set_value();
    tracer_.join();
}

}  // namespace nl::backup
