#pragma once
// When a leader may answer a linearizable read from its own state without asking anybody. The
// replica's owner makes it known to other threads before it carries out the effects of the same
// call.

#include "base/strong.h"
#include "base/time.h"
#include "raft/planted.h"

namespace nl::server {

struct ReadLease {
    /// Before this no other server can have committed anything. In the past on one that may not
    /// answer.
    Instant until;
    /// What this server knows to be committed.
    Index committed;

    /// Whether a state that has applied at least `applied` holds whatever anybody was told before
    /// `now`. That it holds every write which this server acknowledged is not enough: a follower
    /// hears what is committed while the leader has yet to apply it, and may have shown it.
    bool covers(Index applied, Instant now) const {
        return now < until && (applied >= committed || NL_PLANTED(read_behind_commit));
    }
};

}  // namespace nl::server
