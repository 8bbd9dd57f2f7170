#pragma once
// Proposes what the root keyring needs (keyring_host.h) while this server leads: one round of
// commands after another, for each round is made of what the last one left. Runs on the leader's
// loop and ends with it; only while consensus runs.

#include "agent/consensus/consensus.h"
#include "agent/leader/keyring_host.h"
#include "io/loop.h"

#include <cstddef>
#include <functional>

namespace nl::agent {

class KeyringCare {
public:
    struct Parts {
        ServerId self;
        io::EventLoop& loop;
        Consensus& consensus;
        KeyringHost& keyring;
        /// As LeaderDuties::are_active.
        std::function<bool()> leads;
    };

    explicit KeyringCare(Parts parts) : parts_(std::move(parts)) {}

    /// Begins a round, unless one is under way. On the loop.
    void look_after();

    // Any thread.
    void rotate(const api::RotateRootKey& call, ServerReply done);
    /// For whom keys are wrapped.
    KeyringHost::Members members() const;

private:
    void rotate_between_rounds(const api::RotateRootKey& call, const ServerReply& done);

    Parts parts_;
    /// The loop's own: commands of the round that are on their way.
    std::size_t pending_{0};
};

}  // namespace nl::agent
