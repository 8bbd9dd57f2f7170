#pragma once
// `operator snapshot save` and `restore`, on the servers' side. Saving packs an immutable snapshot
// of the state on a thread of its own; restoring is one command in the log, so that every server
// takes the new state at the same place and an index that a client saw never goes back.
// Owns nothing. Any thread, while consensus runs; the work is done on `chores`.

#include "agent/consensus/consensus.h"
#include "agent/leader/keyring_care.h"
#include "agent/leader/keyring_host.h"
#include "io/loop.h"

namespace nl::agent {

class SnapshotFiles {
public:
    struct Parts {
        const ServerOptions& options;
        io::EventLoop& chores;
        KeyringHost& keyring;
        Consensus& consensus;
        const KeyringCare& keyring_care;
    };

    explicit SnapshotFiles(Parts parts) : parts_(parts) {}

    void save(ServerReply done);
    /// Errors: Corruption, InvalidArgument, FailedPrecondition (locked root keys), TooLarge.
    void restore(const api::RestoreSnapshot& call, ServerReply done);

private:
    /// The command that restores it.
    Result<Bytes> restorable(const api::RestoreSnapshot& call) const;

    Parts parts_;
};

}  // namespace nl::agent
