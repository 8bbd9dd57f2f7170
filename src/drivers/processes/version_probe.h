#pragma once
// A program's version, asked for once and on a thread of its own: a virtual machine takes longer to
// start than a node does. Thread-safe.

#include "base/error.h"
#include "base/value.h"
#include "drivers/workers.h"

#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

namespace nl::drivers {

class VersionProbe {
public:
    /// Attributes of the node, or why the program told none.
    using Answer = Result<StringMap>;

    explicit VersionProbe(std::string thread_name) : workers_(std::move(thread_name), 1) {}

    /// Runs `ask` and then `on_answer`, unless it was asked before.
    void ask_once(std::function<Answer()> ask, std::function<void()> on_answer) {
        const std::scoped_lock lock(mutex_);
        if (std::exchange(asked_, true)) {
            return;
        }
        workers_.post([this, ask = std::move(ask), on_answer = std::move(on_answer)] {
            keep(ask());
            on_answer();
        });
    }

    /// Waits for an answer that is under way; asks nothing afterwards.
    void stop() { workers_.stop(); }

    /// Nothing until the program has answered.
    std::optional<Answer> answer() const {
        const std::scoped_lock lock(mutex_);
        return answer_;
    }
    /// Of a good answer; else none.
    StringMap attributes() const { return answer().value_or(StringMap{}).value_or(StringMap{}); }

private:
    void keep(Answer answer) {
        const std::scoped_lock lock(mutex_);
        answer_ = std::move(answer);
    }

    mutable std::mutex mutex_;
    bool asked_{false};
    std::optional<Answer> answer_;
    /// Last: its thread uses the rest.
    Workers workers_;
};

}  // namespace nl::drivers
