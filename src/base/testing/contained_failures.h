#pragma once

#include "base/contain.h"

namespace nl {

/// For a test that plants a bug. While it exists, `contain` recovers instead of aborting.
struct ContainedFailures {
    ContainedFailures() {
        count = 0;
        set_contained_failure_handler([](auto, auto, std::span<const std::uintptr_t> backtrace) {
            ++count;
            frames = backtrace.size();
        });
    }
    ~ContainedFailures() { set_contained_failure_handler(nullptr); }
    ContainedFailures(const ContainedFailures&) = delete;
    ContainedFailures& operator=(const ContainedFailures&) = delete;

    static inline int count = 0;
    /// The length of the last failure's backtrace.
    static inline std::size_t frames = 0;
};

}  // namespace nl
