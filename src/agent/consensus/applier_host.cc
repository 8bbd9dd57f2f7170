#include "agent/consensus/applier_host.h"

#include "base/in_progress.h"
#include "io/clock.h"
#include "io/crash_record.h"
#include "io/log.h"
#include "io/peer/gather_sends.h"
#include "io/turns.h"
#include "telemetry/registry.h"

#include <algorithm>
#include <iterator>

namespace nl::agent {
namespace {

/// Snapshots on disk; the older one is for a newest one that turns out damaged.
constexpr std::size_t kSnapshotsKept = 2;
/// Entries that are applied on the thread which brought the news that they are committed.
constexpr std::size_t kAppliedAtOnceMax = 8;

/// Returns true if the response shows rows that later entries of the same batch may change. Other
/// commands get no snapshot of their own, because each one makes the next write copy index pages.
bool response_reads_state(const state::Effects& effects) {
    return effects.command == state::CommandType::VariableApply;
}

}  // namespace

ApplierHost::ApplierHost(
    ReplicaHost& replica, std::string data_dir, std::function<void(const Error&)> on_stuck
)
    : replica_(replica),
      data_dir_(std::move(data_dir)),
      raft_directory_(data_dir_.empty() ? "" : data_dir_ + "/server/raft"),
      on_stuck_(std::move(on_stuck)),
      loop_({.name = "applier"}),
      saver_({.name = "snapshot-save"}),
      machine_(raft_directory_) {
    published_ = machine_.store().snapshot();
}

ApplierHost::~ApplierHost() {
    stop();
}

Result<void> ApplierHost::load() {
    NL_TRY(skip_requests_, read_skip_requests(raft_directory_));
    if (!replica_.latest_snapshot()) {
        return {};
    }
    NL_TRY_VOID(load_from(*replica_.latest_snapshot()));
    publish();
    return {};
}

Result<void> ApplierHost::load_from(const env::SnapshotMeta& meta) {
    NL_TRY(auto reader, replica_.snapshots().open(meta.index));
    return machine_.load(*reader);
}

void ApplierHost::start(OnBatch on_batch) {
    on_batch_ = std::move(on_batch);
    saver_.start();
    const io::ShortTurns turns;
    loop_.start();
    started_ = true;
}

void ApplierHost::stop() {
    if (std::exchange(started_, false)) {
        loop_.stop();
        saver_.stop();
    }
    std::map<Ticket, Reply> open;
    {
        const std::lock_guard lock(mutex_);
        open.swap(replies_);
    }
    for (auto& [ticket, reply] : open) {
        reply(fail(ErrorCode::Unavailable, "the server is shutting down"));
    }
}

// A few entries are applied sooner than another thread is awake. More of them would hold up the
// next write of the log, and a restore would hold up the heartbeats.
void ApplierHost::committed(std::vector<server::Committed> entries) {
    const bool few = entries.size() <= kAppliedAtOnceMax &&
                     std::ranges::none_of(entries, replaces_state, &server::Committed::data);
    auto task = [this, e = std::move(entries)]() mutable { apply(std::move(e)); };
    if (few) {
        loop_.run_or_post(std::move(task));
    } else {
        loop_.must_post(std::move(task));
    }
}

void ApplierHost::apply(std::vector<server::Committed> entries) {
    loop_.assert_owner();
    if (entries.empty() || is_stuck_) {
        return;
    }
    if (blocked_) {
        std::ranges::move(entries, std::back_inserter(held_));
        return;
    }
    machine_.store().tell_evals(tells_evals_);
    auto batch = std::make_shared<Batch>();
    auto all = std::make_shared<std::vector<state::Effects>>();
    std::vector<std::pair<Ticket, Outcome>> outcomes;
    std::vector<state::WatchId> woken;
    auto entry = entries.begin();
    for (; entry != entries.end(); ++entry) {
        auto applied = apply_entry(*entry);
        if (!applied) {
            break;
        }
        if (entry->ticket && entry->kind == raft::EntryKind::Command) {
            const bool needs_state = applied->effects && response_reads_state(*applied->effects);
            outcomes.emplace_back(
                *entry->ticket,
                Outcome{
                    .index = applied->index,
                    .result = std::move(applied->result),
                    .conflict_index = applied->conflict_index,
                    .snapshot = {},
                    .state_after = needs_state ? machine_.store().snapshot() : state::Snapshot{}
                }
            );
        }
        if (applied->effects) {
            watches_.notify(*applied->effects, woken);
            all->push_back(std::move(*applied->effects));
        } else if (applied->has_replaced_state) {
            batch->reset = true;
            all->clear();
        } else if (applied->confirms_skip) {
            // Servers that lack the skipped entry then get a snapshot and never see it.
            replica_.discard_log(entry->index);
        }
    }
    std::move(entry, entries.end(), std::back_inserter(held_));
    if (is_stuck_ || entry == entries.begin()) {
        return;
    }
    publish();
    settle_waiting();
    if (batch->reset) {
        watches_.reset(machine_.store().index(), woken);
    }
    batch->applied = machine_.position().index;
    batch->effects = std::move(all);
    batch->snapshot = snapshot();
    replica_.applied(batch->applied);
    // The duties hear of a batch before those who proposed into it (server/leader.h relies on it).
    on_batch_(batch);
    const io::peer::GatherSends gather;
    for (auto& [ticket, outcome] : outcomes) {
        outcome.snapshot = batch->snapshot;
        settle(ticket, std::move(outcome));
    }
    wake(woken);
    maybe_take_snapshot();
}

std::optional<StateMachine::Applied> ApplierHost::apply_entry(const server::Committed& entry) {
    if (entry.kind == raft::EntryKind::Command) {
        if (entry.index == agreed_skip_) {
            return machine_.skip(entry);
        }
        if (skip_requests_.contains(entry.index)) {
            block_at(entry, "is marked to be skipped");
            return {};
        }
        if (io::log_entry_keeps_crashing(entry.index.value)) {
            block_at(entry, "has crashed this server repeatedly");
            return {};
        }
    }
    const InProgress marker(entry.index.value);
    auto applied = machine_.apply(entry);
    if (applied) {
        return std::move(*applied);
    }
    const Error& error = applied.error();
    if (error.code == ErrorCode::FailedPrecondition) {
        stop_applying(error);
    } else if (error.code == ErrorCode::Conflict) {
        stop_applying(rewind_after_skip(entry, error));
    } else {
        block_at(entry, fmt::format("cannot be applied ({})", error.message));
    }
    return {};
}

void ApplierHost::stop_applying(const Error& why) {
    is_stuck_ = true;
    on_stuck_(why);
}

void ApplierHost::block_at(const server::Committed& entry, std::string problem) {
    problem = fmt::format("log entry {} ({}) {}", entry.index, command_name(entry.data), problem);
    io::log_warn("server", "{}: waiting for the cluster to agree to skip it", problem);
    const auto propose = [this](const state::Command& command, const auto& done) {
        const Ticket ticket = expect([done](const Result<Outcome>& outcome) {
            done(outcome ? Result<void>() : std::unexpected(outcome.error()));
        });
        replica_.propose(
            {.ticket = ticket, .command = encode(command), .request = {}, .born = {}, .patient = true}
        );
    };
    const auto request = skip_requests_.find(entry.index);
    blocked_ = BlockedEntry::start(
        {.replica = replica_,
         .loop = loop_,
         .propose = propose,
         .on_decision = [this, problem](BlockedEntry::Decision made) { unblock(made, problem); }},
        entry.index,
        entry.term,
        request == skip_requests_.end() ? std::nullopt : std::optional(request->second)
    );
}

void ApplierHost::unblock(BlockedEntry::Decision decision, const std::string& problem) {
    blocked_.reset();
    const Index index = held_.front().index;
    if (decision == BlockedEntry::Decision::Skip) {
        io::log_warn("server", "the cluster has agreed to skip log entry {}", index);
        agreed_skip_ = index;
        // The entry is replayed if the server restarts before its next snapshot.
        skip_requests_[index] = {.force = true};
    } else if (skip_requests_.erase(index) > 0) {
        io::log_warn("server", "log entry {} is not skipped: another server has applied it", index);
    } else {
        const bool needs_force = decision == BlockedEntry::Decision::AppliedElsewhere;
        stop_applying(
            {ErrorCode::Corruption,
             fmt::format(
                 "{}. {}To recover the cluster without this entry, stop all servers, run `nomad-lite "
                 "operator raft skip-entry {}-index {} {}` on each of them, and start them again",
                 problem,
                 needs_force ? "A server has applied it before, so first try the version that did. "
                             : "",
                 needs_force ? "-force " : "",
                 index,
                 data_dir_.empty() ? "DATA_DIR" : data_dir_
             )}
        );
        return;
    }
    if (const auto written = write_skip_requests(raft_directory_, skip_requests_); !written) {
        io::log_warn("server", "{}", written.error().message);
    }
    apply(std::exchange(held_, {}));
}

// This state differs from the cluster's. Replaying the log repairs it, unless the snapshot from
// which the replay starts already includes the skipped entry.
Error ApplierHost::rewind_after_skip(const server::Committed& skip_entry, const Error& conflict) {
    const Index skipped = skipped_by(skip_entry.data).value_or(Index{0});
    if (skipped <= machine_.loaded_index()) {
        return {
            conflict.code,
            fmt::format(
                "{}: delete {}/server and start the server again, so that it joins as a new one",
                conflict.message,
                data_dir_
            )
        };
    }
    skip_requests_[skipped] = {.force = true};
    if (const auto written = write_skip_requests(raft_directory_, skip_requests_); !written) {
        return written.error();
    }
    return {conflict.code, conflict.message + ": start it again to replay the log without the entry"};
}

void ApplierHost::settle_waiting() {
    while (!waiting_for_.empty() && waiting_for_.begin()->first <= machine_.position().index) {
        const auto done = std::move(waiting_for_.begin()->second);
        waiting_for_.erase(waiting_for_.begin());
        done();
    }
}

void ApplierHost::when_applied(Index index, std::function<void()> done) {
    if (applied() >= index) {
        done();
        return;
    }
    loop_.must_post([this, index, callback = std::move(done)]() mutable {
        waiting_for_.emplace(index, std::move(callback));
        settle_waiting();
    });
}

void ApplierHost::when_state_reaches(Index index, std::function<void()> done) {
    loop_.must_post([this, index, callback = std::move(done)]() mutable {
        const std::uint64_t behind = std::min(machine_.index_shift(), index.value);
        waiting_for_.emplace(index - behind, std::move(callback));
        settle_waiting();
    });
}

void ApplierHost::publish() {
    loop_.assert_owner();
    state::Snapshot fresh = machine_.store().snapshot();
    {
        const std::lock_guard lock(mutex_);
        published_ = std::move(fresh);
    }
    requests_count_ = machine_.requests_remembered();
    applied_.store(machine_.position().index.value, std::memory_order_release);
}

void ApplierHost::wake(const std::vector<state::WatchId>& ids) {
    for (const state::WatchId id : ids) {
        if (auto node = parked_.extract(id); !node.empty()) {
            --watch_count_;
            node.mapped()();
        }
    }
}

void ApplierHost::install(env::SnapshotMeta meta) {
    loop_.must_post([this, meta = std::move(meta)] {
        if (is_stuck_) {
            return;
        }
        const Result<void> loaded = load_from(meta);
        if (!loaded && loaded.error().code == ErrorCode::FailedPrecondition) {
            stop_applying(loaded.error());
            return;
        }
        if (loaded) {
            blocked_.reset();
            for (const server::Committed& entry : std::exchange(held_, {})) {
                if (entry.ticket) {
                    settle(*entry.ticket, fail(ErrorCode::Timeout, "the outcome of the write is unknown: a snapshot replaced its log entry"));
                }
            }
            publish();
            settle_waiting();
            std::vector<state::WatchId> woken;
            watches_.reset(machine_.store().index(), woken);
            wake(woken);
            auto batch = std::make_shared<Batch>();
            batch->effects = std::make_shared<std::vector<state::Effects>>();
            batch->snapshot = snapshot();
            batch->applied = machine_.position().index;
            batch->reset = true;
            on_batch_(batch);
        }
        replica_.snapshot_installed(meta.index, loaded);
    });
}

void ApplierHost::take_snapshot() {
    loop_.must_post([this] {
        is_snapshot_due_ = true;
        maybe_take_snapshot();
    });
}

void ApplierHost::maybe_take_snapshot() {
    loop_.assert_owner();
    if (!is_snapshot_due_ || is_stuck_ || blocked_ || !machine_.can_be_saved()) {
        return;
    }
    is_snapshot_due_ = false;
    saver_.must_post([this,
                      taken = machine_.store().snapshot(),
                      extra = machine_.extra(),
                      meta = machine_.position()]() mutable {
        const Result<void> saved = save(taken, extra, meta);
        taken = {};
        if (saved) {
            replica_.snapshot_saved(meta);
        } else {
            io::log_warn("server", "failed to save a snapshot: {}", saved.error().message);
            replica_.snapshot_saved(std::unexpected(saved.error()));
        }
    });
}

Result<void> ApplierHost::save(
    const state::Snapshot& snapshot, const server::SavedExtra& extra, const env::SnapshotMeta& meta
) {
    static telemetry::Timer& took = telemetry::registry().timer("nomad.nomad.fsm.persist");
    const Instant begun = io::now();
    NL_TRY(auto writer, replica_.snapshots().create(meta));
    NL_TRY_VOID(server::write_saved(snapshot, extra, [&](BytesView chunk) {
        return writer->write(chunk);
    }));
    NL_TRY_VOID(writer->commit());
    took.add(io::now() - begun);
    return replica_.snapshots().prune(kSnapshotsKept);
}

state::Snapshot ApplierHost::snapshot() const {
    const std::lock_guard lock(mutex_);
    return published_;
}

Ticket ApplierHost::expect(Reply reply) {
    const std::lock_guard lock(mutex_);
    const Ticket ticket = next_ticket_;
    ++next_ticket_;
    replies_.emplace(ticket, std::move(reply));
    return ticket;
}

void ApplierHost::settle(Ticket ticket, Result<Outcome> outcome) {
    Reply reply;
    {
        const std::lock_guard lock(mutex_);
        const auto found = replies_.find(ticket);
        if (found == replies_.end()) {
            return;
        }
        reply = std::move(found->second);
        replies_.erase(found);
    }
    reply(std::move(outcome));
}

state::WatchId ApplierHost::watch(
    std::vector<state::WatchKey> keys, Index seen, std::function<void()> woken
) {
    const state::WatchId id = next_watch_++;
    loop_.must_post([this, id, k = std::move(keys), seen, callback = std::move(woken)]() mutable {
        if (!watches_.add(id, k, seen)) {
            callback();
            return;
        }
        ++watch_count_;
        parked_.emplace(id, std::move(callback));
    });
    return id;
}

void ApplierHost::unwatch(state::WatchId id) {
    loop_.must_post([this, id] {
        if (parked_.erase(id) > 0) {
            --watch_count_;
            watches_.remove(id);
        }
    });
}

std::size_t ApplierHost::watches() const {
    return watch_count_;
}

}  // namespace nl::agent
