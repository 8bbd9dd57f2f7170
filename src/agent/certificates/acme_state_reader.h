#pragma once
// Keeps the ACME state (acme/acme_state.h) in sync with the replicated state. Not thread-safe.

#include "acme/acme_state.h"
#include "agent/keyring/keyring_host.h"
#include "state/snapshot.h"

namespace nl::agent {

class AcmeStateReader {
public:
    /// Creates a reader of the ACME state. Both arguments must outlive it.
    AcmeStateReader(acme::Keys& keys, KeyringHost& keyring)
        : acme_state_(keys), keyring_(&keyring) {}

    const acme::AcmeState& acme_state() const { return acme_state_; }
    /// Reads changes since the last call, including services and nodes if `with_services` is set.
    /// Fails, leaving the state incomplete, if a variable cannot be decrypted.
    Result<void> read(const state::Snapshot& snapshot, bool with_services);

private:
    Result<void> read_variables(const state::Snapshot& snapshot, bool& has_changed);

    acme::AcmeState acme_state_;
    KeyringHost* keyring_;
    // The table indexes at the last read.
    Index variables_;
    std::string maintenance_;
    Index services_;
    Index nodes_;
};

}  // namespace nl::agent
