#pragma once
// What an agent does instead of starting once the servers have rejected its machine.

#include "agent/agent.h"

namespace nl::agent {

/// Takes down the tunnel, and stops the tasks and the helper processes. It contacts no server and
/// deletes no data, and it can be repeated.
Result<void> shut_down_rejected_node(Agent::Options options);

}  // namespace nl::agent
