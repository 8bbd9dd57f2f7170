#pragma once
// What an agent's data directory holds, read while the agent is stopped: the servers' log, the state
// it leads to, and what a node remembers of its tasks. For `operator raft ...` and `operator
// client-state`. A directory that a running agent has open is refused. Opening a damaged log sets it
// aside and salvages what is whole, as a start of the server does.

#include "base/error.h"
#include "base/strong.h"
#include "base/value.h"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace nl::agent {

struct LogSummary {
    std::string path;
    /// An empty log: last is before first.
    Index first;
    Index last;
    /// The last entry that the newest snapshot covers; 0: there is none.
    Index snapshot;
};

/// `path` is a data directory, or its server/raft. Errors: NotFound (no log there), Unavailable (a
/// running server has it open), Corruption.
Result<LogSummary> summarize_log(const std::string& path);

/// Each entry in order, as JSON in Nomad's words; false ends it. Errors: as above.
Result<void> list_log(const std::string& path, const std::function<bool(Value)>& entry);

/// The newest snapshot with the log applied up to `last` (0 or less: so many before the log's end),
/// as lists under the names of Nomad's tables. Errors: as above.
Result<Value::Map> replay_log(const std::string& path, std::int64_t last);

/// Records the request to skip a log entry (agent/consensus/blocked_entry.h). Returns the name of
/// the entry's command, or nothing if the log does not reach it yet. Errors: as above;
/// InvalidArgument (not a command); FailedPrecondition (applied before, and `force` is false).
Result<std::optional<std::string>> request_skip(const std::string& path, Index index, bool force);

/// The node's allocations and tasks as it would find them again. Errors: NotFound, Unavailable.
Result<Value> list_client_state(const std::string& path);

}  // namespace nl::agent
