#pragma once
// Gives server::Replica its thread, its disk and its peers: log store and snapshot store (RocksDB
// and files under a data directory, or memory without one), transport, timers. Events may come from
// any thread; callbacks are called one after another, on the replica's thread or on the one that
// brought the event (EventLoop::run_or_post), and must not block. After `fatal`
// nothing else is called: the process has to stop.

#include "env/log_store.h"
#include "env/snapshot_store.h"
#include "io/loop.h"
#include "io/peer/peer_transport.h"
#include "server/replica/replica.h"
#include "telemetry/replication_times.h"

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

namespace nl::agent {

class ReplicaHost {
public:
    struct Options {
        server::ReplicaOptions replica;
        /// Empty: everything stays in memory.
        std::string data_dir;
        std::optional<io::TlsOptions> tls;
        std::uint64_t seed{0};
        /// For a server that is invited: the cluster as it told of itself, so that its leader can
        /// be answered before the log says where it is.
        raft::Membership contacts{};
    };
    struct Callbacks {
        /// In log order without gaps; report with applied().
        std::function<void(std::vector<server::Committed>)> committed;
        /// Replace the state by this snapshot, then report with snapshot_installed().
        std::function<void(env::SnapshotMeta)> install;
        /// Save a snapshot of what is applied, then report with snapshot_saved().
        std::function<void()> take_snapshot;
        std::function<void(raft::RoleChange)> role;
        std::function<void(raft::Membership)> membership;
        /// A proposal that ended without being committed here.
        std::function<void(Ticket, Error)> refused;
        /// A proposal that is committed but carries no command (membership, transfer).
        std::function<void(Ticket, Index)> done;
        std::function<void(Error)> fatal;
    };

    /// Opens the stores. Errors: Corruption, Unavailable (another process has the directory).
    static Result<std::unique_ptr<ReplicaHost>> open(Options options);
    ~ReplicaHost();
    ReplicaHost(const ReplicaHost&) = delete;
    ReplicaHost& operator=(const ReplicaHost&) = delete;

    env::SnapshotStore& snapshots() { return *snapshots_; }
    /// The snapshot to load before start().
    const std::optional<env::SnapshotMeta>& latest_snapshot() const { return latest_; }

    /// Reads the log back and runs. The state must hold latest_snapshot().
    Result<void> start(Callbacks callbacks);
    void stop();

    // Any thread.
    void message(ServerId from, env::Channel channel, Bytes bytes);
    void propose(server::Propose proposal);
    /// A linearizable read: answer from a state that has applied `index`, and ask again if
    /// `valid_until` has passed when that was read.
    struct ReadGrant {
        Index index;
        Instant valid_until;
    };
    void read(std::function<void(Result<ReadGrant>)> done);
    /// What it says was so at some moment of the call.
    server::ReadLease read_lease() const {
        // In this order: what is committed is then no older than the lease.
        const Instant until{lease_until_.load(std::memory_order_acquire)};
        return {.until = until, .committed = Index(committed_.load(std::memory_order_acquire))};
    }
    /// `patient`: see server::ChangeMembership.
    void change_membership(Ticket ticket, raft::Change change, bool patient = false);
    void transfer(Ticket ticket, ServerId to);
    void applied(Index index);
    /// See server::DiscardLog.
    void discard_log(Index through);
    void snapshot_saved(Result<env::SnapshotMeta> meta);
    void snapshot_installed(Index index, Result<void> result);
    /// Entries as the log holds them; answered on the replica's thread.
    void entries(
        Index first,
        std::size_t count_max,
        std::function<void(Result<std::vector<raft::Entry>>)> done
    );
    /// At most kStatusAge old while something happens, and complete kStatusRest after the last of
    /// it; a copy under a lock.
    static constexpr Duration kStatusAge = milliseconds(5);
    /// As long as a heartbeat: an earlier timer wakes the loop twice for nothing else.
    static constexpr Duration kStatusRest = milliseconds(50);
    server::ReplicaStatus status() const { return *shared_status(); }
    /// The same without a copy; never null.
    std::shared_ptr<const server::ReplicaStatus> shared_status() const;
    /// With the addresses that members were found at since (note_address).
    raft::Membership membership() const;
    /// A member answers elsewhere than the membership says: it was moved, or the membership was
    /// wrong from the start. Counts until the membership says something new of it.
    void note_address(ServerId member, std::string address);
    /// Events that wait for the loop.
    std::size_t queued() const { return loop_.queued(); }

private:
    explicit ReplicaHost(Options options);
    void enqueue(server::Event event);
    void drain();
    void carry_out(server::Effects effects);
    void tell_addresses(const raft::Membership& members);
    void arm();
    void publish_status(Instant now, bool at_once);

    Options options_;
    Callbacks callbacks_;
    std::unique_ptr<env::LogStore> log_;
    std::unique_ptr<env::SnapshotStore> snapshots_;
    std::optional<env::SnapshotMeta> latest_;
    std::unique_ptr<io::PeerTransport> transport_;
    std::unique_ptr<server::SnapshotWorker> snapshot_worker_;
    io::EventLoop loop_;
    io::EventLoop snapshot_loop_;

    // The loop's own.
    std::unique_ptr<server::Replica> replica_;
    std::vector<server::Event> pending_;
    telemetry::ReplicationTimes replication_;
    std::map<Ticket, std::function<void(Result<ReadGrant>)>> reads_;
    Ticket next_read_{1};
    /// Membership changes and transfers, which end without being applied.
    std::set<Ticket> direct_;
    Instant armed_{Instant::max()};
    std::uint64_t timer_{0};
    bool failed_{false};
    raft::Membership known_members_;
    std::map<ServerId, std::string> moved_;
    Instant status_taken_;
    bool status_due_{false};
    bool repairing_{false};

    mutable std::mutex mutex_;
    std::shared_ptr<const server::ReplicaStatus> status_ =
        std::make_shared<const server::ReplicaStatus>();
    raft::Membership membership_;
    std::atomic<bool> started_{false};
    /// Of the replica's read_lease().
    std::atomic<std::int64_t> lease_until_{0};
    std::atomic<std::uint64_t> committed_{0};
    /// The last entry that is applied, and what consensus knows of it.
    std::atomic<std::uint64_t> applied_{0};
    std::atomic<std::uint64_t> applied_told_{0};
};

}  // namespace nl::agent
