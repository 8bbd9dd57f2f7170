#include "drivers/programs/sequence_runner.h"

#include "drivers/programs/item_streams.h"
#include "drivers/programs/launcher_settings.h"
#include "drivers/programs/process_family.h"
#include "model/runs/sequence_files.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <csignal>
#include <initializer_list>
#include <utility>

namespace nl::launcher {
namespace {

using std::chrono::microseconds;

constexpr std::chrono::milliseconds kSequenceTime{model::kSequenceMilliseconds};
constexpr std::size_t kReadBytes = 64U << 10;
/// Files in /dev/shm stay charged to the shared cgroup. The next item starts only while they and
/// the file cache take less than this part of the limit.
constexpr std::int64_t kInheritedMemoryShare = 16;

std::int64_t cpu_microseconds(const rusage& usage) {
    return ((usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1'000'000) + usage.ru_utime.tv_usec +
           usage.ru_stime.tv_usec;
}

std::string line_of(std::string text, std::initializer_list<std::int64_t> numbers) {
    for (const std::int64_t number : numbers) {
        text.append(text.empty() ? "" : " ").append(std::to_string(number));
    }
    return text + "\n";
}

int create_file(const std::string& path) {
    return open(
        path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR
    );
}

/// Appends what one read yields, and closes the descriptor at its end. Returns false if it yields
/// nothing.
bool read_some(int& fd, std::string& out) {
    static std::array<char, kReadBytes> buffer;
    const ssize_t size = fd < 0 ? -1 : read(fd, buffer.data(), buffer.size());
    if (size == 0) {
        close(std::exchange(fd, -1));
    }
    out.append(buffer.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
    return size > 0;
}

int open_memory_usage() {
    const std::string events = setting(kOomEvents);
    const char* name =
        events.ends_with("/memory.events") ? "/memory.current" : "/memory.usage_in_bytes";
    return events.empty()
               ? -1
               : open((events.substr(0, events.rfind('/')) + name).c_str(), O_RDONLY | O_CLOEXEC);
}

}  // namespace

SequenceRunner::SequenceRunner(char** first_command, std::function<bool()> is_out_of_memory)
    : first_command_(first_command), is_out_of_memory_(std::move(is_out_of_memory)) {
    if (!has_setting(kSequence)) {
        return;
    }
    for (int file = open(setting(kSequence), O_RDONLY | O_CLOEXEC); read_some(file, items_);) {
    }
    const std::string directory = setting(kSequenceDirectory);
    end_file_ = directory + model::kSequenceEndFile;
    output_room_ = has_setting(kPassedLog) ? model::kSequenceOutputBytesMax : 0;
    memory_usage_ = open_memory_usage();
    sigset_t all;
    sigfillset(&all);
    signals_ = signalfd(-1, &all, SFD_CLOEXEC);
    unix_start_ =
        std::chrono::duration_cast<microseconds>(std::chrono::system_clock::now().time_since_epoch()
        )
            .count();
    results_ = create_file(directory + model::kSequenceResultsFile);
    if (results_ >= 0 && !write_to_stream(results_, line_of("began", {unix_start_}))) {
        close(std::exchange(results_, -1));
    }
}

std::int64_t SequenceRunner::since_start(Clock::time_point time) const {
    return std::chrono::duration_cast<microseconds>(time - start_).count();
}

char** SequenceRunner::begin_item() {
    item_start_ = Clock::now();
    item_usage_ = {};
    has_succeeded_ = false;
    if (results_ < 0) {
        return first_command_;
    }
    for (Stream& stream : streams_) {
        std::array<int, 2> ends{};
        require(
            pipe2(ends.data(), O_CLOEXEC) == 0 && fcntl(ends[0], F_SETFL, O_NONBLOCK) == 0,
            "open",
            "the output"
        );
        stream = {ends[0], ends[1], ""};
    }
    if (position_ == 0) {
        return first_command_;
    }
    command_.clear();
    for (; next_ < items_.size() && items_[next_] != '\0';
         next_ += std::strlen(&items_[next_]) + 1) {
        if (items_[next_] == kArgumentMark) {
            command_.push_back(&items_[next_ + 1]);
        } else {
            putenv(&items_[next_]);
        }
    }
    ++next_;
    command_.push_back(nullptr);
    return command_.data();
}

void SequenceRunner::adopt() const {
    const bool has_streams = results_ < 0 || (dup2(streams_[0].write_end, STDOUT_FILENO) >= 0 &&
                                              dup2(streams_[1].write_end, STDERR_FILENO) >= 0);
    require(has_streams, "redirect", "the streams");
}

bool SequenceRunner::hold_output() {
    const auto fits = [&] {
        return streams_[0].held.size() + streams_[1].held.size() <= output_room_;
    };
    for (Stream& stream : streams_) {
        while (fits() && read_some(stream.read_end, stream.held)) {
        }
    }
    return fits();
}

bool SequenceRunner::await_exit(pid_t item) {
    sigset_t child;
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    while (true) {
        const auto left =
            std::chrono::ceil<std::chrono::milliseconds>(start_ + kSequenceTime - Clock::now());
        std::array<pollfd, 3> events{
            {{signals_, POLLIN, 0},
             {streams_[0].read_end, POLLIN, 0},
             {streams_[1].read_end, POLLIN, 0}}
        };
        poll(
            events.data(), events.size(), static_cast<int>(std::max<std::int64_t>(left.count(), 0))
        );
        const timespec now{};
        sigtimedwait(&child, nullptr, &now);
        // Unlike the library's function, the system call also returns the usage.
        siginfo_t exit{};
        syscall(SYS_waitid, P_PID, item, &exit, WEXITED | WNOHANG | WNOWAIT, &item_usage_);
        has_succeeded_ = exit.si_pid == item && exit.si_code == CLD_EXITED && exit.si_status == 0;
        // Other signals are for the item, and may stop the task.
        sigset_t pending;
        sigpending(&pending);
        sigdelset(&pending, SIGCHLD);
        if (!hold_output() || sigisemptyset(&pending) == 0 || left.count() <= 0) {
            return false;
        }
        if (exit.si_pid == item) {
            return true;
        }
    }
}

bool SequenceRunner::leaves_nothing_behind(pid_t item) const {
    std::array<char, 32> usage{};
    const bool has_memory =
        pread(memory_usage_, usage.data(), usage.size() - 1, 0) <= 0 ||
        std::strtoll(usage.data(), nullptr, 10) <
            std::strtoll(setting(kMemoryLimit), nullptr, 10) / kInheritedMemoryShare;
    return has_memory && own_children() == std::vector{item} && !is_out_of_memory_();
}

bool SequenceRunner::record_pass() {
    const std::int64_t end = since_start(Clock::now());
    const std::int64_t index = std::strtoll(setting("+NOMAD_ALLOC_INDEX"), nullptr, 10);
    std::string output;
    for (int descriptor = STDOUT_FILENO; const Stream& stream : streams_) {
        if (!stream.held.empty()) {
            output +=
                line_of(
                    "", {position_, index, descriptor, unix_start_ + end, std::ssize(stream.held)}
                ) +
                stream.held;
        }
        ++descriptor;
    }
    if (!output.empty() && passed_log_ < 0) {
        passed_log_ = create_file(setting(kPassedLog));
    }
    output_room_ -= std::min(output_room_, output.size());
    const std::int64_t start = since_start(item_start_);
    const std::string result = line_of(
        "passed",
        {start,
         end - start,
         cpu_microseconds(item_usage_),
         item_usage_.ru_maxrss,
         std::ssize(streams_[0].held)}
    );
    if (!write_to_stream(passed_log_, output)) {
        return false;
    }
    if (!write_to_stream(results_, result)) {
        // The next line would complete a partial one.
        close(std::exchange(results_, -1));
        return false;
    }
    return true;
}

bool SequenceRunner::passes(pid_t item) {
    if (results_ < 0) {
        return false;
    }
    for (Stream& stream : streams_) {
        close(std::exchange(stream.write_end, -1));
    }
    const bool has_passed = await_exit(item) && has_succeeded_ && next_ < items_.size() &&
                            access(end_file_.c_str(), F_OK) != 0 && leaves_nothing_behind(item) &&
                            record_pass();
    if (!has_passed) {
        close_sequence();
        return false;
    }
    waitpid(item, nullptr, 0);
    for (const Stream& stream : streams_) {
        close(stream.read_end);
    }
    ++position_;
    return true;
}

void SequenceRunner::close_sequence() {
    rusage own{};
    rusage passed{};
    getrusage(RUSAGE_SELF, &own);
    getrusage(RUSAGE_CHILDREN, &passed);
    write_to_stream(
        results_,
        line_of(
            "last",
            {since_start(item_start_),
             cpu_microseconds(own) + cpu_microseconds(passed),
             item_usage_.ru_maxrss}
        )
    );
    // The item's exit may have been announced already.
    kill(getpid(), SIGCHLD);
    copier_stop_ = eventfd(0, EFD_CLOEXEC);
    copier_ = std::thread([this] { copy_output(); });
}

void SequenceRunner::copy_output() {
    // A process outside the task may hold a pipe open, so the end of the pipes is not awaited.
    for (bool is_stopped = false, has_read = true; has_read || !is_stopped;) {
        std::array<pollfd, 3> events{
            {{copier_stop_, POLLIN, 0},
             {streams_[0].read_end, POLLIN, 0},
             {streams_[1].read_end, POLLIN, 0}}
        };
        poll(events.data(), events.size(), has_read ? 0 : -1);
        is_stopped = events[0].revents != 0;
        has_read = false;
        for (int descriptor = STDOUT_FILENO; Stream & stream : streams_) {
            has_read = read_some(stream.read_end, stream.held) || has_read;
            write_to_stream(descriptor++, stream.held);
            stream.held.clear();
        }
    }
}

void SequenceRunner::flush() {
    if (copier_.joinable()) {
        eventfd_write(copier_stop_, 1);
        copier_.join();
    }
}

}  // namespace nl::launcher
