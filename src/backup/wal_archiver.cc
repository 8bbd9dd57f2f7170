#include "backup/wal_archiver.h"

#include "backup/postgres_server.h"
#include "backup/replica_set.h"

#include <algorithm>
#include <utility>

namespace nl::backup {
namespace {

constexpr std::int64_t kSegmentsPerRoundMax = 16;
constexpr std::size_t kRepeatedUploadBytesMax = 2U << 20;

bool is_continued_by(
    const WalArchive& archive, const PostgresDirectory& data, const WalHead& head
) {
    return std::cmp_equal(archive.timeline, head.current.timeline) &&
           std::cmp_equal(archive.segment_bytes, head.current.bytes) &&
           std::cmp_less_equal(archive.last, head.current.number) &&
           data.files.has("pg_wal/" + archive.segment(archive.last).name());
}

/// Turns NotFound into an empty value.
template <class T>
Result<std::optional<T>> unless_missing(Result<T> result) {
    if (!result && result.error().code != ErrorCode::NotFound) {
        return std::unexpected(result.error());
    }
    return result ? std::optional<T>(std::move(*result)) : std::nullopt;
}

}  // namespace

WalArchive WalArchiver::new_archive(const WalHead& head, WallTime now) const {
    WalArchive out;
    out.id = new_archive_id();
    out.series = series_;
    out.timeline = head.current.timeline;
    out.history = head.history;
    out.segment_bytes = static_cast<std::int64_t>(head.current.bytes);
    out.first = out.last = static_cast<std::int64_t>(head.current.number);
    out.start_time = out.end_time = now.unix_ns;
    return out;
}

Result<std::optional<WalArchive>> WalArchiver::resume(
    WalStore& store, const PostgresDirectory& data, const WalHead& head, WallTime now
) {
    const ArchiveMarker marker = data.marker(series_);
    if (marker.id.empty()) {
        return std::nullopt;
    }
    NL_TRY(const auto stored, unless_missing(store.archive(marker.id)));
    if (stored) {
        NL_TRY(const auto theirs, unless_missing(store.read_segment(*stored, stored->last)));
        NL_TRY(const auto ours, unless_missing(data.read_wal(stored->segment(stored->last))));
        // The files may have been put back to an earlier state, and the log has then diverged. The
        // last page does not count, because it may have been read while it was written.
        const std::size_t size = theirs ? theirs->size() / kWalPageBytes * kWalPageBytes : 0;
        const bool is_same = theirs && ours && ours->compare(0, size, *theirs, 0, size) == 0;
        if (!is_same || !is_continued_by(*stored, data, head)) {
            return std::nullopt;
        }
        last_segment_ = *theirs;
        return stored;
    }
    if (marker.parent.empty() || head.history.empty()) {
        return std::nullopt;
    }
    NL_TRY(const auto parent, unless_missing(store.archive(marker.parent)));
    WalArchive child = new_archive(head, now);
    child.id = marker.id;
    child.parent = marker.parent;
    child.base = marker.base;
    child.first = child.last = static_cast<std::int64_t>(head.first);
    // The store may have refused uploads since the timeline began. A restore to a time in between
    // must follow this archive, and not its parent.
    const auto branched =
        data.files.modify_time("pg_wal/" + wal_history_name(head.current.timeline));
    if (parent && branched && parent->start_time < branched->unix_ns && *branched < now) {
        child.start_time = child.end_time = branched->unix_ns;
    }
    // The parent's end is missing if its spool was deleted. A new base backup is then needed.
    if (parent && parent->last < child.first) {
        NL_TRY(const auto end, unless_missing(store.read_segment(*parent, parent->last)));
        if (!end || !WalReader({}).read(parent->segment(parent->last), *end)) {
            return std::nullopt;
        }
    }
    return parent && parent->timeline < child.timeline && is_continued_by(child, data, head)
               ? std::optional(child)
               : std::nullopt;
}

Result<WalArchiver::Progress> WalArchiver::catch_up(WalStore& store, WallTime now) {
    NL_TRY(const PostgresDirectory data, PostgresDirectory::find(volume_));
    Progress out;
    const ArchiveMarker marker = data.marker(series_);
    const bool awaits_first_start = !marker.parent.empty() && !data.files.has(kPostgresStartFile);
    // While Patroni clones or rewinds a member, its files have the primary's WAL.
    const bool is_being_copied =
        marker.id.empty() && is_patroni_member(data) && !is_postgres_ready(data);
    if (data.is_recovering() || awaits_first_start || is_being_copied) {
        out.is_standby = data.files.has("standby.signal");
        // No transaction can be confirmed yet, so nothing is missing from the store.
        out.archive.time = now.unix_ns;
        return out;
    }
    // Segments before the current one are complete, so the head must be read before them.
    NL_TRY(const WalHead head, data.wal_head());
    if (!archive_ || archive_->id != marker.id || !is_continued_by(*archive_, data, head)) {
        last_segment_.clear();
        archive_.reset();
        NL_TRY(archive_, resume(store, data, head, now));
    }
    if (!archive_ && !may_begin_) {
        return out;
    }
    WalArchive archive = archive_ ? *archive_ : new_archive(head, now);
    const std::int64_t from = archive.last;
    const auto current = static_cast<std::int64_t>(head.current.number);
    std::int64_t to = std::min(current, from + kSegmentsPerRoundMax);
    Bytes segment;
    Result<void> uploaded;
    for (std::int64_t number = from; number <= to; ++number) {
        NL_TRY(Bytes next, data.read_wal(archive.segment(number)));
        const bool has_changed = number != from || next != last_segment_;
        uploaded = has_changed ? store.write_segment(archive, number, next) : Result<void>();
        if (uploaded) {
            out.has_uploaded = out.has_uploaded || has_changed;
            segment = std::move(next);
        } else if (out.has_uploaded) {
            // What has arrived is recorded, so that an unreliable store still makes progress.
            to = number - 1;
        } else {
            return std::unexpected(uploaded.error());
        }
    }
    out.is_behind = to < current;
    if (out.has_uploaded) {
        archive.last = to;
        archive.settings = data.files.read(kPostgresSettingsFile).value_or("");
        archive.end_time = out.is_behind ? archive.end_time : now.unix_ns;
        NL_TRY_VOID(store.write_archive(archive));
    }
    if (marker.id != archive.id || !marker.parent.empty()) {
        // The running server keeps this setting until the slot has taken over.
        NL_TRY_VOID(data.remove_setting(kKeepWalSetting));
        NL_TRY_VOID(data.write_marker({archive.id, series_, "", ""}));
    }
    out.archive = {archive.id, archive.base, out.is_behind ? archive.end_time : now.unix_ns};
    out.needed_position = archive.segment(to).position();
    out.wants_switch = out.has_uploaded && from == to && segment.size() > kRepeatedUploadBytesMax;
    archive_ = std::move(archive);
    last_segment_ = std::move(segment);
    NL_TRY_VOID(uploaded);
    return out;
}

}  // namespace nl::backup
