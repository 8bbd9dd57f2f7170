#pragma once
// What waits to be read by a program beside a task, and the descriptor that wakes the thread which
// moves it there. Filled from any thread, emptied by that one.

#include "base/bytes.h"

#include <sys/types.h>

#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>

namespace nl::drivers {

class ExecInput {
public:
    /// `most`: bytes that may wait.
    explicit ExecInput(std::size_t most);
    ExecInput(const ExecInput&) = delete;
    ExecInput& operator=(const ExecInput&) = delete;
    ~ExecInput();

    /// False: too much waits already, nothing was taken.
    bool add(Bytes data);
    /// Nothing comes after what waits.
    void close();
    void wake() const;

    /// Readable when there is news.
    int news() const { return wake_; }
    void take_news() const;
    bool waits() const;
    /// Hands on what `write` takes (as write(2) answers, errno and all).
    void move_on(const std::function<ssize_t(const char* data, std::size_t size)>& write);
    /// True once, when all was handed on and nothing comes any more.
    bool take_end();

private:
    const std::size_t most_;
    const int wake_;
    mutable std::mutex mutex_;
    std::deque<Bytes> waiting_;
    std::size_t bytes_ = 0;
    bool closed_ = false;
    bool end_taken_ = false;
};

}  // namespace nl::drivers
