#pragma once
// The change_mode action to apply to a running task after one of its tokens is replaced.

#include <string>

namespace nl::client {

struct TokenChange {
    bool restart{};
    /// Defers the restart until the allocation gets a rollout slot.
    bool in_turn{};
    /// The signal to send, or "" for none.
    std::string signal{};
    /// True if the task has the token in a variable, which only a new process can see change.
    bool is_in_environment{};
};

}  // namespace nl::client
