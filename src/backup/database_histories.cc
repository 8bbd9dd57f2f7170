#include "backup/database_histories.h"

#include <algorithm>

namespace nl::backup {
namespace {

DatabaseHistory history_of_database(
    const std::vector<ResticSnapshot>& backups, const std::vector<WalArchive>& archives
) {
    const model::VolumeBackup& newest = backups.back().backup;
    DatabaseHistory out{WallTime{backups.front().backup.time}, WallTime{newest.time}, newest.id};
    const auto plan = plan_recovery(backups, archives, {"", newest.series, "", WallTime{}});
    if (plan && !plan->archives.empty()) {
        out.last = std::max(out.last, WallTime{plan->archives.front().end_time});
        out.selector = plan->archives.front().id;
    }
    return out;
}

}  // namespace

std::vector<DatabaseHistory> competing_histories(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::string& chosen,
    WallTime since
) {
    const auto own =
        std::ranges::find(snapshots, chosen, [](const auto& one) { return one.backup.id; });
    if (own == snapshots.end() || own->database.empty()) {
        return {};
    }
    Map<std::vector<ResticSnapshot>> by_database;
    for (const ResticSnapshot& one : snapshots) {
        if (one.backup.series == own->backup.series &&
            has_same_major_version(one.database, own->database)) {
            by_database[one.database].push_back(one);
        }
    }
    const std::int64_t began = by_database.at(own->database).front().backup.time;
    std::vector<DatabaseHistory> out;
    for (const auto& [database, backups] : by_database) {
        // A user who has gone back to an older database has already chosen.
        if (backups.front().backup.time <= began) {
            out.push_back(history_of_database(backups, archives));
        }
    }
    std::ranges::sort(out, {}, &DatabaseHistory::first);
    return out.size() > 1 && WallTime{began} >= since ? out : std::vector<DatabaseHistory>();
}

}  // namespace nl::backup
