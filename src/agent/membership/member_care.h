#pragma once
// How this server minds its place in the cluster: the round of care that a leader does for all
// members, what a server does that nobody leads (it may have been removed while it was away, so it
// asks to be let in), and how it takes its leave. Owns the autopilot. The rounds run on the
// leader's loop and end with it; the functions may be called from any thread.

#include "agent/consensus/consensus.h"
#include "agent/leader/keyring_care.h"
#include "agent/leader/scheduling.h"
#include "agent/membership/autopilot.h"
#include "agent/membership/join_admission.h"
#include "agent/membership/joining.h"
#include "agent/membership/own_member.h"
#include "agent/regions/region_links.h"

#include <atomic>
#include <memory>
#include <string>

namespace nl::agent {

class MemberCare {
public:
    struct Parts {
        const ServerOptions& options;
        const OwnMember& own;
        io::EventLoop& loop;
        io::PeerClient& peers;
        JoinAdmission& admission;
        Consensus& consensus;
        Scheduling& scheduling;
        KeyringCare& keyring_care;
        RegionLinks& regions;
        Joining& joining;
    };

    explicit MemberCare(Parts parts) : parts_(parts) {}

    /// Between Consensus::open and its start.
    void open();
    /// Begins the rounds; they do nothing until consensus runs.
    void start();

    /// After open().
    Autopilot& autopilot() const { return *autopilot_; }
    /// Changes the keys for joining here, and tells the other members to do the same. Errors: as
    /// JoinAdmission::change_keys.
    api::ServerAnswered change_keys(const api::GossipKeyring& call);
    /// Takes this server out of the cluster, for an agent that does not mean to come back soon; one
    /// that does is let in again as a newcomer. A cluster's only server stays its member. Blocks.
    /// Errors: Timeout, if the others have not agreed within `grace`.
    Result<void> leave_cluster(Duration grace);

private:
    void look_after_members();
    void announce_self();
    void maybe_ask_to_be_let_in();
    /// Tells the server at `address` what the membership should say of this one.
    void ask_to_join(const std::string& address, const raft::Member& self, Duration timeout);
    void tell_key_change(const api::GossipKeyring& call);

    Parts parts_;
    std::unique_ptr<Autopilot> autopilot_;
    /// This server takes its leave and asks for nothing any more.
    std::atomic<bool> leaves_{false};
    /// The loop's own.
    Instant leaderless_since_;
};

}  // namespace nl::agent
