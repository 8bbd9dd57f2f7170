#include "backup/restorability.h"

namespace nl::backup {

Restorability restorability(const ResticSnapshot& backup) {
    if (backup.backup.consistency == model::kConsistentBackup) {
        return Restorability::Consistent;
    }
    if (!backup.has_live_postgres) {
        return Restorability::Unproven;
    }
    if (backup.has_dump) {
        return Restorability::FromDump;
    }
    // An agent that did not check for changes did not report a failure either.
    const bool was_accepted = backup.has_before || backup.backup.consistency.empty();
    return was_accepted ? Restorability::ByHand : Restorability::Failed;
}

bool has_failed(const ResticSnapshot& backup, bool file_by_file) {
    return restorability(backup) == Restorability::Failed ||
           (backup.backup.consistency == model::kInconsistentBackup && !backup.has_dump &&
            !backup.has_before && !file_by_file);
}

const ResticSnapshot* newest_restorable(
    const std::vector<ResticSnapshot>& all, const std::string& series, Restorability worst
) {
    const ResticSnapshot* out = nullptr;
    for (const ResticSnapshot& one : all) {
        if (one.backup.series == series && restorability(one) <= worst) {
            out = &one;
        }
    }
    return out;
}

std::set<std::string> last_good_backups(
    const std::vector<ResticSnapshot>& all, const std::string& series
) {
    std::set<std::string> out;
    for (const Restorability worst :
         {Restorability::Consistent, Restorability::FromDump, Restorability::ByHand}) {
        if (const ResticSnapshot* good = newest_restorable(all, series, worst)) {
            out.insert(good->backup.id);
        }
    }
    return out;
}

const ResticSnapshot* fallback_for(
    const std::vector<ResticSnapshot>& all, const ResticSnapshot& failed, WallTime newest
) {
    const ResticSnapshot* out = nullptr;
    for (const ResticSnapshot& one : all) {
        const bool is_same_volume =
            one.backup.series == failed.backup.series || one.backup.id == failed.continues;
        const bool is_in_range = one.backup.time < failed.backup.time &&
                                 newest <= WallTime{one.backup.time} + kFallbackAgeMax;
        if (is_same_volume && is_in_range && restorability(one) != Restorability::Failed) {
            out = &one;
        }
    }
    return out;
}

}  // namespace nl::backup
