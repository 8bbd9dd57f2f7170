#include "backup/restore_check.h"

#include "backup/postgres_recovery.h"

namespace nl::backup {

Result<std::string> RestoreChecker::missing_segment(const RecoveryPlan& plan) {
    const RecoveryPath path(plan);
    for (std::int64_t number = path.first(); number <= plan.archives.front().last; ++number) {
        const WalSegment segment = path.segment(number);
        bool is_stored = false;
        for (const WalArchive* archive : path.archives_with(segment)) {
            const std::string directory = store_.segment_directory(*archive, number);
            if (!listed_.contains(directory)) {
                NL_TRY(listed_[directory], store_.list(directory));
            }
            is_stored = is_stored || listed_[directory].contains(segment.name());
        }
        if (!is_stored) {
            return segment.name();
        }
    }
    return "";
}

Result<model::RestoreCheck> RestoreChecker::check(const std::string& id, bool reads_wal) {
    const auto plan = plan_for_archive(snapshots_, archives_, id, {});
    if (!plan) {
        return model::RestoreCheck{id, "the store has no base backup for the archived WAL", 0};
    }
    model::RestoreCheck out{id, "", plan->snapshot.backup.time};
    NL_TRY(const std::string missing, missing_segment(*plan));
    if (!missing.empty()) {
        out.problem = "the archived WAL is missing the segment " + missing;
    } else if (const auto read = reads_wal ? verify_wal(store_, *plan) : Result<void>(); !read) {
        if (read.error().code != ErrorCode::Corruption) {
            return std::unexpected(read.error());
        }
        out.problem = read.error().message;
    }
    return out;
}

Result<std::optional<WallTime>> RestoreChecker::unbroken_since(const WalArchive& archive) {
    std::vector<WallTime> times{WallTime{archive.start_time}};
    for (const ResticSnapshot& one : snapshots_) {
        if (one.backup.archive == archive.id) {
            times.push_back(WallTime{one.backup.time});
        }
    }
    for (const WallTime time : times) {
        if (const auto plan = plan_for_archive(snapshots_, archives_, archive.id, time)) {
            NL_TRY(const std::string missing, missing_segment(*plan));
            if (missing.empty()) {
                return time;
            }
        }
    }
    return std::nullopt;
}

}  // namespace nl::backup
