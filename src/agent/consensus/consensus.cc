#include "agent/consensus/consensus.h"

#include "agent/consensus/level_floor.h"
#include "agent/consensus/recovery.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/log.h"
#include "telemetry/traces/command_trace.h"

#include <chrono>
#include <thread>
#include <utility>

namespace nl::agent {
namespace {

/// How long followers may lag the commit index when no append carries it.
constexpr Duration kCommitNoticeDelay = milliseconds(2);
/// The maximum latency that batching adds to a write.
constexpr Duration kGatherMax = milliseconds(4);
constexpr Duration kHandOverPoll = milliseconds(10);

bool leads_in(const raft::RoleChange& role, Term term) {
    return role.role == raft::Role::Leader && role.term == term;
}

}  // namespace

std::unexpected<Error> no_leader() {
    return fail(ErrorCode::NotLeader, "No cluster leader");
}

Result<void> result_of(const Result<Outcome>& outcome) {
    return outcome ? outcome->result : std::unexpected(outcome.error());
}

api::ServerAnswered api_result_of(const Result<Outcome>& outcome) {
    api::ServerAnswered response;
    response.result = result_of(outcome);
    if (outcome) {
        response.index = outcome->index;
    }
    return response;
}

// ---- Startup and shutdown

Result<void> Consensus::open(raft::Membership membership, bool invited) {
    const ServerOptions& given = parts_.options;
    ReplicaHost::Options options;
    options.replica.raft = given.raft;
    options.replica.raft.self = parts_.self;
    options.replica.raft.commit_notice_delay = kCommitNoticeDelay;
    options.replica.gather_max = kGatherMax;
    (invited ? options.contacts : options.replica.founding) = std::move(membership);
    options.replica.snapshot_log_bytes_min = given.snapshot_log_bytes_min;
    options.replica.trailing_entries = given.trailing_entries;
    options.data_dir = given.path("raft");
    options.tls = given.tls;
    options.seed = io::random_seed();
    NL_TRY(options.replica.recovery, recovery_membership(given.data_dir, parts_.self));
    recovering_ = options.replica.recovery.has_value();
    NL_TRY(replica_, ReplicaHost::open(std::move(options)));
    applier_ = std::make_unique<ApplierHost>(*replica_, given.data_dir, given.on_fatal);
    proposals_ = std::make_unique<Proposals>(Proposals::Parts{
        .replica = *replica_,
        .applier = *applier_,
        .peers = parts_.peers,
        .retries = parts_.leader_loop,
        .leader = [this] { return leader(); }
    });
    return applier_->load();
}

Result<void> Consensus::start(Listeners listeners) {
    listeners_ = std::move(listeners);
    applier_->start(listeners_.on_batch);
    ReplicaHost::Callbacks callbacks;
    callbacks.committed = [this](std::vector<server::Committed> entries) {
        applier_->committed(std::move(entries));
    };
    callbacks.install = [this](env::SnapshotMeta meta) { applier_->install(std::move(meta)); };
    callbacks.take_snapshot = [this] { applier_->take_snapshot(); };
    callbacks.role = [this](raft::RoleChange role) { on_role(role); };
    callbacks.membership = [this](raft::Membership members) {
        member_log_.tell(members);
        listeners_.on_membership(std::move(members));
    };
    callbacks.refused = [this](Ticket ticket, Error error) {
        applier_->settle(ticket, std::unexpected(std::move(error)));
    };
    callbacks.done = [this](Ticket ticket, Index index) {
        applier_->settle(
            ticket, Outcome{.index = index, .result = {}, .conflict_index = {}, .snapshot = {}}
        );
    };
    callbacks.fatal = [this](const Error& error) { parts_.options.on_fatal(error); };
    // Messages may come as soon as the replica runs; until then they are dropped, which Raft
    // allows.
    return replica_->start(std::move(callbacks));
}

void Consensus::stop_retries() {
    if (proposals_) {
        proposals_->stop();
    }
}

void Consensus::stop() {
    if (replica_) {
        replica_->stop();
    }
    if (applier_) {
        applier_->stop();
    }
}

void Consensus::maybe_end_recovery() {
    if (!recovering_) {
        return;
    }
    const server::ReplicaStatus status = replica_->status();
    const Index at = status.raft.membership_index;
    if (at != Index{0} && status.raft.commit >= at && end_recovery(parts_.options.data_dir)) {
        recovering_ = false;
    }
}

// ---- writes and reads

void Consensus::propose(Bytes command, bool patient, Done done) {
    if (!running_) {
        done(no_leader());
        return;
    }
    proposals_->propose(std::move(command), patient, std::move(done));
}

void Consensus::propose_internal(const state::Command& command, Done done) {
    if (!running_) {
        done(no_leader());
        return;
    }
    if (auto allowed = check_level_floor(applier_->snapshot());
        !allowed && command.type != state::CommandType::ClusterMetaSet) {
        // Callers may hold a lock that their callback takes.
        parts_.leader_loop.must_post([error = std::move(allowed.error()),
                                      callback = std::move(done)] {
            callback(std::unexpected(error));
        });
        return;
    }
    Bytes bytes = encode(command);
    telemetry::trace_command(bytes, done);
    const Ticket ticket = applier_->expect(std::move(done));
    replica_->propose(
        {.ticket = ticket, .command = std::move(bytes), .request = {}, .born = {}, .patient = true}
    );
}

state::Snapshot Consensus::snapshot() const {
    return running_ ? applier_->snapshot() : state::Snapshot();
}

std::function<void()> Consensus::watch(
    std::vector<state::WatchKey> keys, Index seen, std::function<void()> woken
) {
    if (!running_) {
        return [] {};
    }
    const state::WatchId id = applier_->watch(std::move(keys), seen, std::move(woken));
    return [this, id] { applier_->unwatch(id); };
}

server::ReadLease Consensus::local_read_lease() const {
    {
        const std::lock_guard lock(mutex_);
        if (!has_begun_) {
            return {};
        }
    }
    return running_ ? replica_->read_lease() : server::ReadLease{};
}

bool Consensus::holds_newest() const {
    const server::ReadLease lease = local_read_lease();
    return lease.until > Instant{} && lease.covers(applier_->applied(), io::now());
}

void Consensus::confirm_read(std::function<void(Result<Instant>)> done) {
    if (!running_) {
        done(no_leader());
        return;
    }
    if (const server::ReadLease lease = local_read_lease(); io::now() < lease.until) {
        // Wait until the committed entries are applied locally.
        applier_->when_applied(lease.committed, [done, until = lease.until] { done(until); });
        return;
    }
    replica_->read([this, done = std::move(done)](Result<ReplicaHost::ReadGrant> grant) {
        if (!grant) {
            done(std::unexpected(grant.error()));
            return;
        }
        applier_->when_applied(grant->index, [done, until = grant->valid_until] { done(until); });
    });
}

// ---- Leadership

void Consensus::note_role(const raft::RoleChange& role) {
    const std::lock_guard lock(mutex_);
    if (role.role != role_.role) {
        counted_.became_leader += role.role == raft::Role::Leader ? 1U : 0U;
        counted_.became_follower += role.role == raft::Role::Follower ? 1U : 0U;
        counted_.became_candidate += role.role == raft::Role::Candidate ? 1U : 0U;
    }
    role_ = role;
    if (role.role != raft::Role::Leader) {
        has_begun_ = false;
    }
}

void Consensus::on_role(const raft::RoleChange& role) {
    note_role(role);
    if (role.role == raft::Role::Leader) {
        io::log_info("server", "this server is the leader in term {}", role.term);
    } else if (role.leader != raft::kNobody) {
        io::log_info(
            "server", "{} is the leader in term {}", member_log_.words(role.leader), role.term
        );
        parts_.leader_loop.must_post([this] { proposals_->resend_to_new_leader(); });
    } else if (leader_logged_ != raft::kNobody) {
        io::log_warn(
            "server", "the cluster has no leader: an election is in progress (term {})", role.term
        );
    }
    leader_logged_ = role.role == raft::Role::Leader ? parts_.self : role.leader;
    // Enable this before the term's first entry commits, so the leader services see every later
    // evaluation.
    if (role.role == raft::Role::Leader) {
        applier_->tell_evals(true);
    }
    listeners_.on_role(role);
    if (role.role != raft::Role::Leader) {
        applier_->tell_evals(false);
    }
}

raft::RoleChange Consensus::role() const {
    const std::lock_guard lock(mutex_);
    return role_;
}

Leadership Consensus::leadership() const {
    const bool can_serve = running_;
    const std::lock_guard lock(mutex_);
    return {.role = role_, .has_begun = has_begun_, .can_serve = can_serve};
}

LeaderAddress Consensus::leader() const {
    const Leadership known = leadership();
    const ServerId leader = known.leader();
    LeaderAddress out;
    out.self = known.is_own();
    if (out.self || leader == raft::kNobody) {
        return out;
    }
    const raft::Membership members = replica_->membership();
    if (const raft::Member* member = members.find(leader);
        member != nullptr && leader != parts_.self) {
        out.address = member->address;
    }
    return out;
}

bool Consensus::is_elected(Term term) const {
    return leads_in(role(), term);
}

void Consensus::begin_term(Term term, const std::function<void()>& begun) {
    const std::lock_guard lock(mutex_);
    has_begun_ = leads_in(role_, term);
    if (has_begun_) {
        begun();
    }
}

void Consensus::hand_over(Duration grace) {
    if (!running_ || !leader().self || replica_->membership().voters() < 2) {
        return;
    }
    replica_->transfer(applier_->expect([](const Result<Outcome>&) {}), raft::kNobody);
    const Instant end = io::now() + grace;
    while (leader().self && io::now() < end) {
        std::this_thread::sleep_for(std::chrono::nanoseconds(kHandOverPoll.ns));
    }
}

// ---- for metrics

std::optional<server::ReplicaStatus> Consensus::replica_status() const {
    return running_ ? std::optional(replica_->status()) : std::nullopt;
}

Consensus::Figures Consensus::figures() const {
    Figures out;
    {
        const std::lock_guard lock(mutex_);
        out = counted_;
    }
    if (running_) {
        out.replica_queue = replica_->queued();
        out.applier_queue = applier_->queued();
        out.requests = applier_->requests_remembered();
        out.watches = applier_->watches();
        out.commits = proposals_->commits();
    }
    return out;
}

}  // namespace nl::agent
