#pragma once
// This server's share of the replicated state: the way in for commands, the newest state, and who
// leads. Owns the replica and the applier with their threads, the proposals under way, and this
// server's role.
//
// There is no replica before the cluster is known. Whatever needs one, here and in the other parts
// of a server, is made while is_running() is false and is not replaced afterwards: so a thread that
// has seen it true uses all of that without a lock. Any thread unless said otherwise.

#include "agent/consensus/applier_host.h"
#include "agent/consensus/leadership.h"
#include "agent/consensus/proposals.h"
#include "agent/consensus/replica_host.h"
#include "agent/http/api_backend.h"
#include "agent/leader/cluster_log.h"
#include "agent/server/server_options.h"

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

namespace nl::agent {

/// The answer while there is nobody to ask.
std::unexpected<Error> no_leader();
/// Why a command was not applied, or else what the state said of it.
Result<void> result_of(const Result<Outcome>& outcome);
/// The same with its index, for the API.
api::ServerAnswered api_answer(const Result<Outcome>& outcome);

class Consensus {
public:
    struct Parts {
        const ServerOptions& options;
        ServerId self;
        io::PeerClient& peers;
        /// Where proposals are tried again.
        io::EventLoop& leader_loop;
    };
    /// None of them may block.
    struct Listeners {
        /// On the replica's loop.
        std::function<void(const raft::RoleChange&)> on_role;
        std::function<void(raft::Membership)> on_membership;
        /// On the applier's loop.
        ApplierHost::OnBatch on_batch;
    };
    /// For metrics: queues now; role changes and commands since the start.
    struct Figures {
        std::size_t replica_queue{0};
        std::size_t applier_queue{0};
        std::size_t requests{0};
        std::size_t watches{0};
        std::uint64_t became_leader{0};
        std::uint64_t became_follower{0};
        std::uint64_t became_candidate{0};
        std::uint64_t commits{0};
    };
    using Done = Proposals::Done;

    explicit Consensus(Parts parts) : parts_(parts) {}

    // Once each and in this order, on the thread that has found the cluster.
    /// Opens the log and loads the newest snapshot. `invited`: this server is no member yet.
    /// Errors: Corruption, Unavailable, InvalidArgument (peers.json).
    Result<void> open(raft::Membership membership, bool invited);
    Result<void> start(Listeners listeners);
    /// Every part that needs a cluster is there.
    void set_running() { running_ = true; }

    // The end, in this order, once nobody looks for the cluster any more.
    /// No proposal is tried again from here on.
    void stop_retries();
    void stop();

    bool is_running() const { return running_; }
    // After open().
    ReplicaHost& replica() const { return *replica_; }
    ApplierHost& applier() const { return *applier_; }
    Proposals& proposals() const { return *proposals_; }

    /// The newest state; invalid before the cluster is founded.
    state::Snapshot snapshot() const;
    std::optional<server::ReplicaStatus> replica_status() const;
    Figures figures() const;

    /// Wherever the leader is. `patient` and errors: as Proposals::propose.
    void propose(Bytes command, bool patient, Done done);
    /// For this server's own duties: not tried again elsewhere.
    void propose_internal(const state::Command& command, Done done);

    // As those of ApiBackend.
    std::function<void()> watch(
        std::vector<state::WatchKey> keys, Index seen, std::function<void()> woken
    );
    bool holds_newest() const;
    void confirm_read(std::function<void(Result<Instant>)> done);
    /// Empty unless this server's term has begun.
    server::ReadLease own_lease() const;

    raft::RoleChange role() const;
    Leadership leadership() const;
    LeaderAddress leader() const;
    /// Whether this server is the elected leader of that term.
    bool is_elected(Term term) const;
    /// If it still is, it takes requests from now on, and `begun` is called: under the role's lock,
    /// so before the listener hears that the term is over. `begun` must not ask who leads.
    void begin_term(Term term, const std::function<void()>& begun);
    /// Hands over leadership if this server leads and another can take it; waits at most `grace`.
    void hand_over(Duration grace);

    /// Ends a recovery (recovery.h) once its membership is committed. On the leader's loop.
    void maybe_end_recovery();

private:
    void on_role(const raft::RoleChange& role);
    void note_role(const raft::RoleChange& role);

    Parts parts_;
    Listeners listeners_;
    std::atomic<bool> running_{false};
    /// peers.json was read and its membership is not in the log yet.
    std::atomic<bool> recovering_{false};

    /// The replica loop's: who was logged last as the cluster's members and leader.
    MemberLog member_log_;
    ServerId leader_logged_;

    mutable std::mutex mutex_;
    raft::RoleChange role_;
    bool has_begun_{false};
    /// Only the role changes are kept here.
    Figures counted_;

    /// Last: their threads use everything above.
    std::unique_ptr<ReplicaHost> replica_;
    std::unique_ptr<ApplierHost> applier_;
    std::unique_ptr<Proposals> proposals_;
};

}  // namespace nl::agent
