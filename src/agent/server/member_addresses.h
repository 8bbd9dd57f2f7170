#pragma once
// Decides who may use an RPC port without TLS under the owner rule (agent/config/owner_rule.h):
// that rule's accounts on this machine, and the machines of the cluster's members. Raft messages
// need no check, because they must name their recipient's random ID. Thread-safe.

#include "agent/config/owner_rule.h"
#include "agent/consensus/consensus.h"
#include "agent/peers/join_guard.h"

#include <mutex>
#include <set>
#include <string>

namespace nl::agent {

class MemberAddresses {
public:
    /// `guard` and `consensus` must outlive this object.
    MemberAddresses(OwnerRule rule, const JoinGuard& guard, const Consensus& consensus)
        : rule_(std::move(rule)), guard_(&guard), consensus_(&consensus) {}

    /// Checks a new connection. Frames from an unknown machine pass, because it may be about to
    /// prove that it is a member.
    bool accepts(int socket, bool is_grpc) const;
    /// Returns true if `peer`, as "ip:port", is this machine or a member's.
    bool contains(const std::string& peer) const;
    /// Records the address of a member that has proved its identity. A machine with several
    /// addresses does not always connect from the one that it advertises.
    void add(const std::string& peer);

private:
    const OwnerRule rule_;
    const JoinGuard* guard_;
    const Consensus* consensus_;
    mutable std::mutex mutex_;
    mutable std::set<std::string> hosts_;
};

}  // namespace nl::agent
