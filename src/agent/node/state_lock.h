#pragma once
// Keeps a second agent from attaching to the tasks of a node that is running.

#include "base/error.h"
#include "io/unique_fd.h"

#include <string>

namespace nl::agent {

/// Locks the client's state directory until the descriptor is closed. Waits briefly for an agent
/// that is exiting. Errors: FailedPrecondition if another process holds the lock.
Result<io::UniqueFd> lock_client_state(const std::string& state_dir);

}  // namespace nl::agent
