#pragma once
// Shows the progress of an array on standard error: one line that is redrawn on a terminal, and
// otherwise a new line now and then.

#include "cli/context.h"
#include "model/answers/item_responses.h"

#include <cstdint>
#include <optional>
#include <string>

namespace nl::cli {

class ProgressBar {
public:
    explicit ProgressBar(const Context& context) : context_(context) {}

    void update(const model::JobItems& items);
    /// Erases the bar, so that other output can follow.
    void clear();

private:
    struct Mark {
        WallTime time;
        std::int64_t ended{};
    };

    const Context& context_;
    /// When the first running item was seen. The rate is measured from there.
    std::optional<Mark> start_;
    Mark printed_;
    bool is_drawn_{};
};

}  // namespace nl::cli
