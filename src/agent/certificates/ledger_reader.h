#pragma once
// Keeps the ledger of certificates (acme/ledger.h) as the replicated state is. One thread.

#include "acme/ledger.h"
#include "agent/leader/keyring_host.h"
#include "state/snapshot.h"

namespace nl::agent {

class LedgerReader {
public:
    /// Both outlive it.
    LedgerReader(acme::Keys& keys, KeyringHost& keyring) : ledger_(keys), keyring_(&keyring) {}

    const acme::Ledger& ledger() const { return ledger_; }
    /// Reads what has changed since the last time; services and nodes only `with_services`. Errors:
    /// a variable cannot be decrypted, and the ledger is incomplete.
    Result<void> read(const state::Snapshot& snapshot, bool with_services);

private:
    Result<void> read_variables(const state::Snapshot& snapshot, bool& has_changed);

    acme::Ledger ledger_;
    KeyringHost* keyring_;
    // Of the tables, when they were read.
    Index variables_;
    Index services_;
    Index nodes_;
};

}  // namespace nl::agent
