#pragma once
// What the parts of CsiNode are given with every input, and what they have to say to allocations.

#include "client/effects.h"
#include "client/watches.h"
#include "model/allocation/allocation.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace nl::client {

struct CsiNews {
    enum class Kind : unsigned char {
        /// What it waits for may be there.
        Changed,
        /// For the list of events.
        Event,
        /// The task is to be restarted, which counts as a failure.
        Restart,
        /// The allocation cannot go on.
        Fail
    };
    Kind kind{};
    Uuid alloc;
    /// "": all of them.
    std::string task{};
    std::string event_type{};
    std::string message{};
};

/// Borrowed for the length of one call.
struct CsiContext {
    const std::string& state_dir;
    Now now;
    Watches& watches;
    Effects& out;
    std::vector<CsiNews>& news;
    std::uint64_t& last_call;

    /// Gives the call's id, which is never 0.
    std::uint64_t call(std::string socket_folder, decltype(CsiCall::work) work) {
        out.csi.push_back({++last_call, std::move(socket_folder), std::move(work)});
        return last_call;
    }
};

/// An allocation with plugins or volumes, as it is now.
struct CsiAlloc {
    struct Task {
        const model::Task* task;
        std::uint64_t attempt{};
        bool running{};
        bool dead{};
    };
    const model::Allocation& alloc;
    const model::TaskGroup& group;
    std::vector<Task> tasks;
    /// Its tasks have ended, and nothing of it refers to its volumes any more.
    bool ended{};
};

}  // namespace nl::client
