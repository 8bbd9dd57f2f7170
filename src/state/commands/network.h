#pragma once
// The command that changes the private network's records.

#include "state/command.h"
#include "state/rows.h"

namespace nl::state {
class Applying;
}

namespace nl::state::commands {

/// Fails with Conflict, and changes nothing, unless every precondition holds.
struct NetworkWrite {
    static constexpr CommandType kType = CommandType::NetworkWrite;
    /// The modify index that each key must have. 0 means that it must not exist.
    Map<Index> expected{};
    /// An empty value deletes the key.
    Map<Bytes> values{};
    /// Deletes all records first.
    bool clear{};
    NL_FIELDS(NetworkWrite, (1, expected), (2, values), (3, clear))
};

Result<void> apply(Applying& a, const NetworkWrite& command);

}  // namespace nl::state::commands
