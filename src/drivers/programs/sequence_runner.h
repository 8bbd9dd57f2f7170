#pragma once
// The launcher's part in a sequence of items (model/runs/item_sequence.h). It holds back each
// item's output until it knows whether the item passes, so that the task's log has only that of the
// last. The caller must be a subreaper and have blocked all signals.

#include <sys/resource.h>
#include <sys/types.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <thread>
#include <vector>

namespace nl::launcher {

/// Without the setting kSequence, no item passes, and the streams stay as they are.
class SequenceRunner {
public:
    using Clock = std::chrono::steady_clock;

    SequenceRunner(char** first_command, std::function<bool()> is_out_of_memory);

    /// Applies the next item's settings, and returns its command.
    char** begin_item();
    /// In the item's process: takes the streams.
    void adopt() const;
    /// Waits until the item has passed, or is known to be the last. That one is left unreaped.
    bool passes(pid_t item);
    /// After the end of the last item's processes: copies the rest of its output.
    void flush();

    Clock::time_point item_start() const { return item_start_; }

private:
    struct Stream {
        int read_end{-1};
        int write_end{-1};
        std::string held;
    };

    /// Returns false if the item has to be the last before it has ended.
    bool await_exit(pid_t item);
    /// Returns false if the output exceeds what a sequence may hold.
    bool hold_output();
    bool leaves_nothing_behind(pid_t item) const;
    bool record_pass();
    void close_sequence();
    void copy_output();
    std::int64_t since_start(Clock::time_point time) const;

    char** first_command_;
    std::function<bool()> is_out_of_memory_;
    /// The file of kSequence, and the offset of the next item in it.
    std::string items_;
    std::size_t next_{};
    unsigned position_{};
    std::vector<char*> command_;
    std::array<Stream, 2> streams_;
    std::size_t output_room_{};
    int results_{-1};
    int passed_log_{-1};
    int signals_{-1};
    int memory_usage_{-1};
    std::string end_file_;
    const Clock::time_point start_{Clock::now()};
    std::int64_t unix_start_{};
    Clock::time_point item_start_;
    /// Both are set once the item has exited.
    rusage item_usage_{};
    bool has_succeeded_{};
    std::thread copier_;
    int copier_stop_{-1};
};

}  // namespace nl::launcher
