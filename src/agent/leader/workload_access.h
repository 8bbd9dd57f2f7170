#pragma once
// What nodes get for their tasks only from a server that holds the root keys: variables in the
// clear, signed identities, and whether a task may see something. Owns nothing; any thread.

#include "agent/leader/keyring_host.h"
#include "agent/server/contexts.h"
#include "server/leader.h"

namespace nl::agent {

/// Errors: Unavailable while this server does not hold the key; Corruption.
Result<model::VariableDecrypted> open_variable(
    KeyringHost& keyring, const state::Snapshot& snapshot, const state::VariableRow& row
);

/// Sets open_variable, may_see, members and sign_identity. Both outlive whoever has these options.
void add_workload_access(server::LeaderOptions& options, KeyringHost& keyring, Contexts& contexts);

}  // namespace nl::agent
