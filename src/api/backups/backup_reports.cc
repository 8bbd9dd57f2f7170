#include "api/backups/backup_reports.h"

#include <algorithm>

namespace nl::api {
namespace {

constexpr std::size_t kRecordedArchiversMax = 16;
constexpr std::size_t kRecordedBackupsMax = 200;
constexpr std::size_t kRecordedSeriesMax = 200;
constexpr std::size_t kArchiveIdChars = 16;

/// A restore that names a volume's ID instead of a backup's replaces that volume. The restored
/// backup becomes the new volume's last one, so that it can be lost again at any time.
void record_replacement(
    BackupRecord& record, const model::BackupOrder& order, const model::BackupReport& report
) {
    const model::VolumeBackup& restored = report.restored;
    if (order.action != model::kRestoreBackup || restored.id.empty() ||
        !Uuid::parse(order.backup_id) || order.backup_id == report.series ||
        order.from_name != order.name || order.from_type != order.type) {
        return;
    }
    BackupSeries& series = record.series[report.series];
    series.backup_time = series.tried_time = restored.time;
    series.backup_id = series.continues = restored.id;
    series.replaces = order.backup_id;
    if (const auto old = record.series.find(restored.series); old != record.series.end()) {
        series.size_bytes = old->second.size_bytes;
    }
}

/// Records or clears the problem of an archive.
void record_restore_check(BackupRecord& record, model::RestoreCheck check) {
    std::erase_if(record.broken, [&](const auto& one) { return one.archive == check.archive; });
    if (!check.problem.empty()) {
        check.problem = check.problem.substr(0, kBackupErrorBytesMax);
        record.broken.push_back(std::move(check));
    }
    if (record.broken.size() > kRecordedArchiversMax) {
        record.broken.erase(record.broken.begin());
    }
}

/// Returns true if the report's listing lacks a backup that has ended since its task started.
bool is_overtaken(const BackupRecord& record, const model::BackupReport& report, WallTime started) {
    return std::ranges::any_of(record.series, [&](const auto& entry) {
        const BackupSeries& series = entry.second;
        return series.backup_time >= started.unix_ns &&
               std::ranges::count(report.backups, series.backup_id, &model::VolumeBackup::id) == 0;
    });
}

void record_restore(
    BackupRecord& record, const model::BackupOrder& order, const model::BackupReport& report
) {
    if (order.backup_id.size() == kArchiveIdChars) {
        record.copied_archive = order.backup_id;
    }
    const bool is_own_record = order.from_name == order.name && order.from_type == order.type;
    if (is_own_record && (!report.warning.empty() || record.series.contains(report.series))) {
        record.series[report.series].restore_warning =
            report.warning.substr(0, kBackupErrorBytesMax);
    }
}

void record_backup(BackupRecord& record, const model::BackupReport& report, WallTime now) {
    BackupSeries& series = record.series[report.series];
    if (!report.backup_id.empty()) {
        if (series.backup_id.empty() || is_missing(record, series.backup_id)) {
            series.first_backup_time = now.unix_ns;
        }
        series.backup_time = now.unix_ns;
        series.backup_id = report.backup_id;
        series.size_bytes = report.size_bytes;
        series.added_bytes = report.added_bytes;
        series.warning = report.warning.substr(0, kBackupErrorBytesMax);
        record.ended_plan = {};
        // A restore of the latest point now starts after whatever was missing.
        for (const model::VolumeBackup& backup : record.backups) {
            if (backup.id == report.backup_id) {
                record_restore_check(record, {.archive = backup.archive});
            }
        }
    }
    series.was_empty = report.was_empty;
    series.tried_time = now.unix_ns;
    series.error = report.error.substr(0, kBackupErrorBytesMax);
    if (record.series.size() > kRecordedSeriesMax) {
        record.series.erase(std::ranges::min_element(record.series, {}, [](const auto& entry) {
            return entry.second.tried_time;
        }));
    }
}

void record_scrub(
    BackupRecord& record,
    const model::BackupOrder& order,
    const std::string& error,
    RepositoryFindings found,
    WallTime now
) {
    ScrubRecord& scrub = record.scrub;
    scrub.day_bytes =
        found.bytes_read + (is_same_day(WallTime{scrub.end_time}, now) ? scrub.day_bytes : 0);
    scrub.end_time = now.unix_ns;
    scrub.error = error.substr(0, kBackupErrorBytesMax);
    const bool has_problem = !error.empty() || !found.damage.empty();
    scrub.problem_time = !has_problem              ? 0
                         : scrub.problem_time != 0 ? scrub.problem_time
                                                   : now.unix_ns;
    if (!error.empty()) {
        return;
    }
    if (order.read_limit > 0 && scrub.findings.cursor.empty()) {
        scrub.round_start_time = scrub.start_time;
    }
    if (order.read_limit > 0 && found.cursor.empty()) {
        scrub.round_end_time = now.unix_ns;
        record.verify_time = has_problem ? record.verify_time : now.unix_ns;
    }
    for (auto& [id, series] : record.series) {
        series.damage = found.damage;
    }
    scrub.findings = std::move(found);
}

void record_backup_findings(
    BackupRecord& record,
    const model::BackupReport& report,
    const RepositoryFindings& found,
    WallTime now
) {
    ScrubRecord& scrub = record.scrub;
    BackupSeries& own = record.series[report.series];
    if (!found.damage.empty()) {
        own.damage = found.damage;
        scrub.problem_time = scrub.problem_time != 0 ? scrub.problem_time : now.unix_ns;
    }
    if (report.backup_id.empty()) {
        return;
    }
    scrub.findings.damaged_files = found.damaged_files;
    if (found.damage.empty()) {
        scrub.findings.has_broken_backups =
            scrub.findings.has_broken_backups || found.has_broken_backups || !own.damage.empty();
        own.damage.clear();
        scrub.problem_time = scrub.error.empty() ? 0 : scrub.problem_time;
    }
}

/// A test that was skipped has a warning.
bool has_failed_check(const model::BackupOrder& order, const model::BackupReport& report) {
    return !report.error.empty() && report.warning.empty() &&
           (order.action == model::kVerifyBackups || order.action == model::kTestRestore);
}

}  // namespace

bool is_same_day(WallTime a, WallTime b) {
    return a.unix_ns / hours(24).ns == b.unix_ns / hours(24).ns;
}

void record_findings(
    BackupRecord& record,
    const model::BackupOrder& order,
    const model::BackupReport& report,
    RepositoryFindings found,
    WallTime now
) {
    found.damage = found.damage.substr(0, kBackupErrorBytesMax);
    if (order.action == model::kScrubBackups) {
        record_scrub(record, order, report.error, std::move(found), now);
    } else if (order.action == model::kBackUp && !report.series.empty()) {
        record_backup_findings(record, report, found, now);
    } else if (has_failed_check(order, report)) {
        record.scrub.request_time = now.unix_ns;
    }
}

void record_audit(BackupRecord& record, const model::BackupReport& report) {
    // A backup that has ended since then may have repaired the problem. If not, the next audit
    // finds it again.
    if (report.checked_backup_id != last_backup_id(record, report.series)) {
        return;
    }
    for (const model::RestoreCheck& check : report.checks) {
        record_restore_check(record, check);
    }
}

void record_backup_report(
    BackupRecord& record,
    const model::BackupOrder& order,
    const model::BackupReport& report,
    WallTime started,
    WallTime now
) {
    const std::string& action = order.action;
    // Backups run one at a time, so nothing overtakes their own listings.
    if (report.listed && (action == model::kBackUp || !is_overtaken(record, report, started))) {
        const std::size_t count = std::min(report.backups.size(), kRecordedBackupsMax);
        record.backups.assign(
            report.backups.end() - static_cast<std::ptrdiff_t>(count), report.backups.end()
        );
        std::erase_if(record.missing, [&](const std::string& id) {
            return std::ranges::count(report.backups, id, &model::VolumeBackup::id) > 0;
        });
    }
    record_replacement(record, order, report);
    const std::string error = report.error.substr(0, kBackupErrorBytesMax);
    for (const model::RestoreCheck& check : report.checks) {
        record_restore_check(record, check);
    }
    if (action == model::kRestoreBackup && error.empty()) {
        record_restore(record, order, report);
    }
    if (action == model::kVerifyBackups) {
        // A broken archive is reported by itself, and only until it is repaired.
        const bool is_explained =
            !error.empty() &&
            std::ranges::count(report.checks, report.error, &model::RestoreCheck::problem) > 0;
        record.verify_error = is_explained ? "" : error;
        record.verify_time = error.empty() ? now.unix_ns : record.verify_time;
    }
    if (action == model::kTestRestore && !report.series.empty()) {
        BackupSeries& tested = record.series[report.series];
        tested.test_tried_time = now.unix_ns;
        tested.test_warning = report.warning.substr(0, kBackupErrorBytesMax);
        if (report.warning.empty()) {
            tested.test_time = error.empty() ? now.unix_ns : tested.test_time;
            tested.test_error = error;
        }
    }
    if (action == model::kBackUp && !report.series.empty()) {
        record_backup(record, report, now);
    }
}

void record_packs(
    BackupRecord& record,
    const model::BackupOrder& order,
    const model::BackupReport& report,
    const PackFacts& packs
) {
    if (order.action == model::kBackUp && !packs.digest.empty()) {
        record.packs = packs;
    } else if (has_failed_check(order, report) || packs.may_have_loss) {
        record.packs.may_have_loss = true;
    }
}

void record_archive_report(
    ArchiveRecords& records, const model::BackupReport& report, WallTime now
) {
    ArchiveRecord& record = records.series[report.series];
    // An archiver that has just started, or that cannot reach the store, knows no archive.
    if (!report.archive.id.empty()) {
        record.start_time =
            report.archive.id == record.progress.id ? record.start_time : now.unix_ns;
        record.progress = report.archive;
    }
    record.error = report.error.substr(0, kBackupErrorBytesMax);
    record.report_time = now.unix_ns;
    record.fork = report.fork.archive.empty() ? record.fork : report.fork;
    record.current_time = std::max(record.current_time, report.archive.time);
    if (records.series.size() > kRecordedArchiversMax) {
        records.series.erase(std::ranges::min_element(records.series, {}, [](const auto& entry) {
            return entry.second.report_time;
        }));
    }
}

}  // namespace nl::api
