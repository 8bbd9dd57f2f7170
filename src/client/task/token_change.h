#pragma once
// What a running task is due for when one of its tokens was replaced: the job's change_mode.

#include <string>

namespace nl::client {

struct TokenChange {
    bool restart{};
    /// When the allocation's turn comes.
    bool in_turn{};
    /// "" for none.
    std::string signal;
};

}  // namespace nl::client
