#pragma once
// Variables that the leader writes for its own duties, in the namespace "default". Any thread.

#include "agent/consensus/consensus.h"
#include "agent/leader/keyring_host.h"

#include <optional>
#include <string>

namespace nl::agent {

struct OwnVariable {
    std::string path;
    /// Nothing deletes it.
    std::optional<StringMap> items;
    /// Only the variable of this modify index is replaced; 0: there is none.
    std::optional<Index> replaces;
};

/// As Consensus::propose_internal. Errors: also Unavailable, while there is no key to encrypt with.
void write_own_variable(
    Consensus& consensus, KeyringHost& keyring, OwnVariable variable, Consensus::Done done
);

}  // namespace nl::agent
