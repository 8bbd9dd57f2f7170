#include "backup/archive_fence.h"

#include "backup/postgres_server.h"

#include <algorithm>
#include <csignal>

namespace nl::backup {
namespace {

/// A database that takes writes changes its archive within this time, which is two rounds.
constexpr Duration kArchiveSilence = seconds(20);
constexpr Duration kArchiveWatchInterval = seconds(2);
/// A fenced database uploads its last WAL within this many rounds.
constexpr int kFencedRoundsMax = 4;
/// This is within the kill timeout of a backup task.
constexpr Duration kFenceRemovalTimeout = seconds(15);
/// PostgreSQL names an unknown setting in the error with which it exits.
constexpr const char* kFenceSetting =
    "stopped_because_restored_on_another_node = 'to use these files anyway, delete this line and "
    "nomad-archive.json'";

}  // namespace

Result<bool> ArchiveTakeover::refresh() {
    NL_TRY(WalArchive latest, store_.archive(old_.id));
    const bool has_changed = latest.end_time != old_.end_time || latest.last != old_.last;
    old_ = std::move(latest);
    return has_changed;
}

Result<bool> ArchiveTakeover::await_silence() {
    const Duration age = std::max(session_.now() - WallTime{old_.end_time}, Duration{});
    for (const Instant until = io::now() + kArchiveSilence - age; io::now() < until;) {
        sleep_for(kArchiveWatchInterval);
        NL_TRY_VOID(session_.check_can_continue());
        NL_TRY(const bool has_changed, refresh());
        if (has_changed) {
            return false;
        }
    }
    return true;
}

std::unexpected<Error> ArchiveTakeover::refusal() const {
    return failure(
        "the old database is still running: it archived WAL at {}. Repair its node's network or "
        "switch it off; see \"A database that is still running\" in docs/guides/recovery.md",
        session_.host.time(WallTime{old_.end_time})
    );
}

void ArchiveTakeover::write_fence() {
    const auto written = store_.write_fence(old_.id, {static_cast<std::int64_t>(position_)});
    is_fenced_ = is_fenced_ || written;
    if (!written) {
        session_.host.line(
            "Warning: the old database cannot be told to stop, so make sure that its machine is "
            "off: {}.",
            written.error().message
        );
    }
}

Result<void> ArchiveTakeover::begin() {
    NL_TRY(bool is_silent, await_silence());
    if (!is_silent && !session_.permit.order.force) {
        return refusal();
    }
    if (!is_silent) {
        session_.host.line("The old database is still running, so it is being stopped.");
        write_fence();
    }
    for (int round = 0; !is_silent && round < kFencedRoundsMax; ++round) {
        NL_TRY(is_silent, await_silence());
    }
    if (!is_silent) {
        session_.host.line(
            "Warning: the old database has not stopped, so switch its machine off. `volume status` "
            "will report what it commits."
        );
    }
    position_ = old_.segment(old_.last).position() +
                store_.read_segment(old_, old_.last).value_or("").size();
    return {};
}

Result<void> ArchiveTakeover::commit() {
    NL_TRY(const bool has_changed, refresh());
    if (has_changed && !session_.permit.order.force) {
        return refusal();
    }
    write_fence();
    return {};
}

void ArchiveTakeover::abort() {
    if (!is_fenced_) {
        return;
    }
    // The task's own connection gives up as soon as the task is stopped.
    const auto given_up = [until = io::now() + kFenceRemovalTimeout] { return io::now() >= until; };
    auto store = WalStore::open(session_.permit, given_up, kFenceRemovalTimeout);
    const Result<void> removed =
        store ? store->remove_fence(old_.id) : std::unexpected(store.error());
    if (!removed) {
        session_.host.line("Warning: the old database stays stopped: {}.", removed.error().message);
    }
}

Result<bool> obey_fence(WalStore& store, const std::string& volume, const std::string& series) {
    NL_TRY(const PostgresDirectory data, PostgresDirectory::find(volume));
    const std::string id = data.marker(series).id;
    if (id.empty()) {
        return false;
    }
    NL_TRY(const auto fence, store.fence(id));
    if (!fence) {
        NL_TRY_VOID(data.remove_setting(kFenceSetting));
        return false;
    }
    // The setting comes first, because the node restarts the task. A full disk must not keep the
    // database running, though.
    const Result<void> closed = data.add_setting(kFenceSetting);
    if (const auto server = find_postgres_server(data)) {
        ::kill(*server, SIGINT);
    }
    NL_TRY_VOID(closed);
    return true;
}

Result<model::ArchiveFork> commits_after_fence(WalStore& store, const WalArchive& archive) {
    NL_TRY(const auto fence, store.fence(archive.id));
    // A fence without a position belongs to a restore that is in progress.
    if (!fence || fence->position <= 0 || archive.segment_bytes <= 0) {
        return model::ArchiveFork{};
    }
    WalReader reader({}, static_cast<std::uint64_t>(fence->position));
    for (std::int64_t number = fence->position / archive.segment_bytes; number <= archive.last;
         ++number) {
        NL_TRY(const Bytes content, store.read_segment(archive, number));
        reader.read(archive.segment(number), content);
    }
    return reader.commits() == 0
               ? model::ArchiveFork{}
               : model::ArchiveFork{archive.id, reader.commits(), reader.last_commit().unix_ns};
}

}  // namespace nl::backup
