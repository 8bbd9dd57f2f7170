#include "backup/replaced_files.h"

#include "backup/missing_commits.h"
#include "backup/restore_check.h"
#include "backup/volume_copy.h"
#include "backup/wal_archiver.h"
#include "io/files.h"

#include <algorithm>

namespace nl::backup {
namespace {

/// In the client's state directory, which no task can write to.
constexpr const char* kRestoreStampsDirectory = "/backups/restored";
constexpr int kCommitSearchSegmentsMax = 64;

/// Returns a text that changes with any of the volume's files. The root's own times do not count,
/// because a failed restore or the deletion of kept files changes them.
Result<std::string> content_stamp(const std::string& volume) {
    NL_TRY(auto names, io::list_directory(volume));
    std::ranges::sort(names);
    std::string out;
    for (const std::string& name : names) {
        if (is_volume_content(name)) {
            NL_TRY(const VolumeSurvey survey, survey_volume(volume + "/" + name));
            out += fmt::format(" {:x}", survey.digest);
        }
    }
    return out;
}

/// Compares the readable WAL of `data` with `plan`, which ends at the time `end`.
LaterWal find_later_wal(const PostgresDirectory& data, const RecoveryPlan& plan, WallTime end) {
    const auto head = data.wal_head();
    if (!head) {
        return LaterWal::Nothing;
    }
    WalSegment segment = head->current;
    for (int searched = 0; searched < kCommitSearchSegmentsMax; ++searched, --segment.number) {
        const auto content = data.read_wal(segment);
        if (!content) {
            break;
        }
        WalReader reader({});
        reader.read(segment, *content);
        if (reader.commits() > 0) {
            return reader.last_commit() > end ? LaterWal::Commits : LaterWal::Nothing;
        }
    }
    const bool has_gap = !plan.archives.empty() &&
                         std::cmp_greater(head->current.number, plan.archives.front().last) &&
                         std::cmp_greater_equal(segment.number, plan.archives.front().last);
    return has_gap ? LaterWal::Gap : LaterWal::Nothing;
}

/// Returns true if the database has written nothing since the end of the archive `id`.
bool has_archived_shutdown(const PostgresDirectory& data, WalStore& store, const std::string& id) {
    const auto archive = store.archive(id);
    if (!archive) {
        return false;
    }
    const auto last = store.read_segment(*archive, archive->last);
    return last && was_shut_down_at(
                       data.files.read("global/pg_control").value_or(""),
                       archive->segment(archive->last).position() + last->size()
                   );
}

}  // namespace

ReplacedFiles::ReplacedFiles(
    BackupSession& session, VolumeDirectory volume, const std::vector<ResticSnapshot>& all
)
    : session_(session), volume_(std::move(volume)), all_(all), is_dispensable_(volume_.empty) {
    const std::string stored = io::read_file(stamp_path()).value_or("");
    for (const ResticSnapshot& one : all_) {
        if (!is_dispensable_ && stored.starts_with(one.backup.id)) {
            is_dispensable_ = content_stamp(volume_.path) == stored.substr(one.backup.id.size());
        }
    }
}

std::string ReplacedFiles::stamp_path() const {
    return fmt::format(
        "{}{}/{:08x}", session_.host.state, kRestoreStampsDirectory, crc32c(volume_.path)
    );
}

void ReplacedFiles::note_restored(const std::string& backup_id) const {
    // Only the restore of a PostgreSQL keeps files.
    if (!PostgresDirectory::find(volume_.path)) {
        return;
    }
    const auto stamp = content_stamp(volume_.path);
    if (stamp && io::make_directories(session_.host.state + kRestoreStampsDirectory)) {
        // Without the stamp, the next restore merely keeps these files.
        static_cast<void>(io::write_file_atomic(stamp_path(), backup_id + *stamp));
    }
}

bool ReplacedFiles::is_failing(const std::string& series) const {
    return std::ranges::count(session_.facts.restore.failing_series, series) > 0;
}

Result<void> ReplacedFiles::catch_up(WalStore& store) {
    const auto data = PostgresDirectory::find(volume_.path);
    if (!data) {
        return {};
    }
    if (const std::string id = data->marker(session_.permit.series).id;
        !id.empty() && !data->wal_head() && has_archived_shutdown(*data, store, id)) {
        archive_id_ = id;
        is_caught_up_ = true;
        return {};
    }
    WalArchiver archiver(volume_.path, session_.permit.series, false);
    WalArchiver::Progress progress;
    // The database is stopped, so each round comes closer to the end of its log.
    do {
        NL_TRY(progress, archiver.catch_up(store, session_.now()));
    } while (progress.is_behind);
    archive_id_ = progress.archive.id;
    is_caught_up_ = progress.archive.time != 0;
    return {};
}

Result<void> ReplacedFiles::archive_or_spool(WalStore& store) {
    Result<void> uploaded = session_.check_store(agent::StoreUse::Read);
    uploaded = uploaded ? store.upload_spool(volume_.path, session_.permit.series) : uploaded;
    uploaded = uploaded ? catch_up(store) : uploaded;
    if (uploaded) {
        return {};
    }
    const std::string& reason = uploaded.error().message;
    store.use_spool(volume_.path);
    if (const auto spooled = catch_up(store); !spooled) {
        return spooled.error().message == reason
                   ? spooled
                   : failure("{}, and {}", reason, spooled.error().message);
    }
    if (is_caught_up_) {
        session_.host.line(
            "Warning: the store does not take the volume's last WAL: {}. The restore uses that "
            "WAL, which stays in the volume until the database's archiver can upload it.",
            reason
        );
    }
    return {};
}

Result<void> ReplacedFiles::check_is_restorable(WalStore& store) const {
    if (!is_caught_up_) {
        return failure("the volume's WAL does not continue an archive");
    }
    if (archive_id_.empty()) {
        return {};
    }
    NL_TRY(const WalListing listed, store.archives({archive_id_}));
    NL_TRY(
        const auto check, RestoreChecker(store, all_, listed.archives).check(archive_id_, false)
    );
    return check.problem.empty() ? Result<void>() : failure("{}", check.problem);
}

void ReplacedFiles::save_wal(std::optional<WalStore>& store) {
    const model::BackupPermit& permit = session_.permit;
    const auto data = PostgresDirectory::find(volume_.path);
    const bool has_marker = data && !data->marker(permit.series).id.empty();
    if (!permit.archives && !has_marker) {
        return;
    }
    // The permit gives access only to the archives of the volume that is restored.
    const bool is_own_archive =
        permit.order.from_name == permit.order.name && permit.order.from_type == permit.order.type;
    const auto save = [&]() -> Result<void> {
        if (is_own_archive) {
            NL_TRY(store, session_.open_wal_store());
            NL_TRY_VOID(archive_or_spool(*store));
        }
        if (is_own_archive && data) {
            return check_is_restorable(*store);
        }
        return data && is_failing(permit.series) ? failure("its WAL archiving was failing")
                                                 : Result<void>();
    };
    if (const auto saved = save(); !saved && !is_dispensable_) {
        unsaved_reason_ = saved.error().message;
        session_.host.line(
            "Warning: the store may lack the volume's last transactions: {}.", unsaved_reason_
        );
    }
}

Result<void> ReplacedFiles::check_nothing_is_missing(
    const PostgresDirectory& restored, const RecoveryPlan& plan, WallTime last_commit
) const {
    const model::BackupPermit& permit = session_.permit;
    const model::BackupOrder& order = permit.order;
    const bool has_wal = !plan.archives.empty();
    const std::string& series =
        has_wal ? plan.archives.front().series : plan.snapshot.backup.series;
    const WallTime end{std::max(
        {plan.snapshot.backup.time,
         last_commit.unix_ns,
         has_wal ? plan.archives.front().end_time : 0}
    )};
    const auto& reported = session_.facts.restore.archived_until;
    CommitFacts facts{
        .wants_latest =
            order.target_time == 0 && (order.backup_id.empty() || order.backup_id == series),
        .target = WallTime{order.target_time},
        .is_as_is = order.as_is,
        .is_forced = order.force,
        .end = end,
        .replays_wal = has_wal,
        .is_own = series == permit.series,
        .is_archiving_failing = is_failing(series),
        .archived_until =
            reported.contains(series) ? std::optional(WallTime{reported.at(series)}) : std::nullopt,
        .is_caught_up = is_caught_up_
    };
    if (asks_beyond_end(facts) && has_unsaved_wal() && permit.archives) {
        if (const auto old = PostgresDirectory::find(volume_.path);
            old && old->system_id() == restored.system_id()) {
            facts.later_wal = find_later_wal(*old, plan, end);
        }
    }
    const MissingCommits missing = judge_missing_commits(facts);
    const bool is_ahead = missing == MissingCommits::RefuseCertain;
    if (is_ahead || missing == MissingCommits::RefusePossible) {
        return failure(
            "the store has the transactions up to {0}, and later ones {1} missing. The volume is "
            "unchanged. {2}To restore without them, use -time {0}, or add -force, which also "
            "deletes the old files if the disk has no space for them",
            to_rfc3339(end),
            is_ahead ? "are" : "may be",
            is_ahead ? "To save them, repair the store, start the job and run `volume backup`. "
                     : ""
        );
    }
    if (missing == MissingCommits::Warn) {
        session_.host.line(
            "Warning: transactions after {} may be missing, because they were not archived.",
            to_rfc3339(end)
        );
    }
    return {};
}

}  // namespace nl::backup
