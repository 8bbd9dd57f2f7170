#pragma once
// States of allocations on their way to the servers: the newest of each, one batch in flight. So
// the first `running` leaves at once, and what changes while a batch is on its way leaves together
// in the next: batching comes from load, not from a clock. Invariant: what was added and not
// acknowledged is either pending or in flight.

#include "base/time.h"
#include "base/uuid.h"
#include "protocol/node_session.h"

#include <cstdint>
#include <map>
#include <optional>

namespace nl::client {

class StatusBatcher {
public:
    /// Before `due`, the status leaves only together with another one.
    void add(model::AllocStatus status, Instant due = {});
    /// The next batch, if none is in flight and there is something to say.
    std::optional<protocol::StatusBatch> take(Instant now = {});
    /// Returns when take() has a batch, unless an acknowledgement must come first.
    Instant deadline() const {
        return in_flight_.empty() && !pending_.empty() ? due_ : Instant::max();
    }
    void acknowledged(std::uint64_t sequence);
    /// The session ended: what was in flight may not have arrived.
    void session_lost();
    /// Whether a state of this allocation is not acknowledged yet.
    bool holds(const Uuid& alloc) const;
    std::size_t waiting() const { return pending_.size() + in_flight_.size(); }

private:
    std::map<Uuid, model::AllocStatus> pending_;
    std::map<Uuid, model::AllocStatus> in_flight_;
    std::uint64_t sequence_ = 0;
    /// The earliest time at which one of `pending_` is due.
    Instant due_{};
};

}  // namespace nl::client
