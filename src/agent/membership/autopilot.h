#pragma once
// Nomad's autopilot. The leader promotes stable servers to voters, removes dead ones if a quorum
// remains, keeps member names and addresses current, and raises the feature level. Runs on the
// leader's loop unless noted.

#include "agent/consensus/applier_host.h"
#include "agent/consensus/replica_host.h"
#include "io/grpc/grpc_server.h"
#include "io/loop.h"

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>

namespace nl::agent {

class Autopilot {
public:
    struct Parts {
        ReplicaHost& replica;
        ApplierHost& applier;
        io::EventLoop& loop;
        ServerId self;
        std::string region;
        /// Returns this server's desired membership entry.
        std::function<raft::Member()> local_member;
        /// Returns true if this server is the established leader.
        std::function<bool()> leads;
        /// Returns true if the cluster uses `managed_tls`, as those that `install` sets up do.
        std::function<bool()> is_managed;
        std::function<void(const state::Command&, std::function<void(Result<Outcome>)>)> propose;
    };

    explicit Autopilot(Parts parts) : parts_(std::move(parts)) {}

    /// Runs one maintenance pass on the leader, making at most one change.
    void run_maintenance(const server::ReplicaStatus& status);
    /// Proposes the highest feature level that all members support, once it is due
    /// (server/level_schedule.h). Returns true while that is pending.
    bool raise_feature_level(const raft::Membership& members);
    /// Discards stale health data when this server is not the leader.
    void forget_health();

    // The following methods are thread-safe.
    /// Returns the wall time since which each server has been healthy, or null on a follower.
    std::shared_ptr<const std::map<ServerId, WallTime>> stable_since() const;
    /// Removes a member and rejects its join requests for `span`. Calls `done` with the outcome.
    void evict_server(ServerId member, Duration span, std::function<void(Result<Outcome>)> done);
    /// Allows all evicted servers to rejoin.
    void readmit_all();
    /// Handles a server's request to join or to update its entry.
    void handle_join(const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder);
    /// Handles a member's request to leave.
    void handle_leave(const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder);

private:
    std::optional<raft::Change> next_change(const server::ReplicaStatus& status);
    bool has_root_keys(const raft::Member& member) const;
    void note_stable(bool leads);
    /// Logs when a server stops responding and when it recovers.
    void log_silence(const raft::Membership& members, ServerId id, Duration silent);

    Parts parts_;

    // Accessed only on the leader's loop.
    /// The time since which each other server has been continuously healthy.
    std::map<ServerId, Instant> healthy_since_;
    std::set<ServerId> silent_;
    /// A feature level proposal is in flight.
    bool level_pending_{false};

    mutable std::mutex mutex_;
    /// Evicted servers, and when they may rejoin.
    std::map<ServerId, Instant> evicted_until_;
    std::shared_ptr<const std::map<ServerId, WallTime>> stable_since_;
};

}  // namespace nl::agent
