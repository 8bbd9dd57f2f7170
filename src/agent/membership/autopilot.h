#pragma once
// What the leader does about the servers themselves (Nomad's autopilot): a newcomer gets its vote
// once it has been well for a while, a server that stays away leaves when a majority is left
// without it, each one's name and addresses in the membership are kept true, and the cluster uses
// what all of them understand. On the leader's loop unless said otherwise.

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
        /// What the membership should say of this server.
        std::function<raft::Member()> own_member;
        /// Whether this server leads and is ready to.
        std::function<bool()> leads;
        std::function<void(const state::Command&, std::function<void(Result<Outcome>)>)> propose;
    };

    explicit Autopilot(Parts parts) : parts_(std::move(parts)) {}

    /// One round of care, while this server leads; at most one change.
    void look_after(const server::ReplicaStatus& status);
    /// Lets the cluster use what all members understand. On the leader loop, while this server
    /// leads. True while that is still to be applied.
    bool raise_feature_level(const raft::Membership& members);
    /// This server does not lead: what it knew of the others' health is old.
    void forget_health();

    // Any thread.
    /// Since when each server has been well, as the calendar has it; null while another one leads.
    std::shared_ptr<const std::map<ServerId, WallTime>> stable_since() const;
    /// Removes a member and refuses it for so long, should it ask to be let in. `done` when the
    /// change has been decided.
    void send_away(ServerId member, Duration span, std::function<void(Result<Outcome>)> done);
    /// Whoever was sent away may come back.
    void readmit_all();
    /// A server that asks to be a member, or whose entry is out of date.
    void answer_join(const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder);
    /// A member that takes its leave.
    void answer_leave(const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder);

private:
    std::optional<raft::Change> next_change(const server::ReplicaStatus& status);
    bool has_root_keys(const raft::Member& member) const;
    void note_stable(bool leads);
    /// One line when a server falls silent, one when it answers again.
    void log_silence(const raft::Membership& members, ServerId id, Duration silent);

    Parts parts_;

    // The leader loop's own.
    /// Since when each other server has been well without a break, while this one leads.
    std::map<ServerId, Instant> healthy_since_;
    std::set<ServerId> silent_;
    /// A higher feature level is on its way through the log.
    bool level_pending_{false};

    mutable std::mutex mutex_;
    /// Servers that were told to leave, and until when they stay away.
    std::map<ServerId, Instant> sent_away_;
    std::shared_ptr<const std::map<ServerId, WallTime>> stable_since_;
};

}  // namespace nl::agent
