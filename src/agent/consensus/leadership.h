#pragma once
// Who leads, as this server may tell it. A server can be elected, and its term begin, before
// everything that answers requests is in place; until then it knows of no leader, itself included.

#include "raft/core.h"

namespace nl::agent {

struct Leadership {
    raft::RoleChange role{};
    /// This server's term has begun: its first entry is applied.
    bool has_begun{false};
    /// There is a state to answer from.
    bool can_answer{false};

    /// Who waits for a leader may send a request as soon as there is one.
    ServerId leader() const {
        const bool takes_requests = has_begun || role.role != raft::Role::Leader;
        return can_answer && takes_requests ? role.leader : raft::kNobody;
    }
    bool is_own() const { return can_answer && has_begun; }
};

}  // namespace nl::agent
