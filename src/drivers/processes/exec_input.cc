#include "drivers/processes/exec_input.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <cstdint>
#include <utility>

namespace nl::drivers {

ExecInput::ExecInput(std::size_t most)
    : most_(most), wake_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

ExecInput::~ExecInput() {
    ::close(wake_);
}

void ExecInput::wake() const {
    const std::uint64_t one = 1;
    const ssize_t ignored = ::write(wake_, &one, sizeof one);
    static_cast<void>(ignored);
}

void ExecInput::take_news() const {
    std::uint64_t count = 0;
    const ssize_t ignored = ::read(wake_, &count, sizeof count);
    static_cast<void>(ignored);
}

bool ExecInput::add(Bytes data) {
    {
        const std::scoped_lock lock(mutex_);
        if (bytes_ + data.size() > most_) {
            return false;
        }
        bytes_ += data.size();
        waiting_.push_back(std::move(data));
    }
    wake();
    return true;
}

void ExecInput::close() {
    {
        const std::scoped_lock lock(mutex_);
        closed_ = true;
    }
    wake();
}

bool ExecInput::waits() const {
    const std::scoped_lock lock(mutex_);
    return !waiting_.empty();
}

void ExecInput::move_on(const std::function<ssize_t(const char*, std::size_t)>& write) {
    const std::scoped_lock lock(mutex_);
    while (!waiting_.empty()) {
        Bytes& first = waiting_.front();
        const ssize_t n = write(first.data(), first.size());
        if (n < 0) {
            return;
        }
        bytes_ -= static_cast<std::size_t>(n);
        first.erase(0, static_cast<std::size_t>(n));
        if (!first.empty()) {
            return;
        }
        waiting_.pop_front();
    }
}

bool ExecInput::take_end() {
    const std::scoped_lock lock(mutex_);
    return closed_ && waiting_.empty() && !std::exchange(end_taken_, true);
}

}  // namespace nl::drivers
