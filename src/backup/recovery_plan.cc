#include "backup/recovery_plan.h"

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

namespace nl::backup {
namespace {

constexpr std::int64_t kEndOfTime = std::numeric_limits<std::int64_t>::max();

class RecoveryCatalog {
public:
    RecoveryCatalog(
        const std::vector<ResticSnapshot>& snapshots, const std::vector<WalArchive>& archives
    )
        : snapshots_(snapshots), archives_(archives) {}

    const WalArchive* archive(const std::string& id) const {
        const auto found = std::ranges::find(archives_, id, &WalArchive::id);
        return found == archives_.end() ? nullptr : &*found;
    }

    /// Returns the segment at which a base backup of `archive` starts; nullopt for other backups.
    static std::optional<std::int64_t> start_in(
        const WalArchive& archive, const ResticSnapshot& snapshot
    ) {
        const auto start = parse_wal_name(snapshot.wal_start, archive.segment(0).bytes);
        if (snapshot.backup.archive != archive.id || !start ||
            start->timeline != archive.segment(0).timeline) {
            return std::nullopt;
        }
        return static_cast<std::int64_t>(start->number);
    }

    /// Returns the plan that starts at the backup from which the archive's database was restored.
    std::optional<RecoveryPlan> plan_from_origin(const WalArchive& last) const {
        const auto base = std::ranges::find(snapshots_, last.base, [](const ResticSnapshot& one) {
            return one.backup.id;
        });
        if (base == snapshots_.end()) {
            return std::nullopt;
        }
        RecoveryPlan plan{*base};
        for (const WalArchive* one = &last;
             one != nullptr && plan.archives.size() < archives_.size();
             one = archive(one->parent)) {
            plan.archives.push_back(*one);
            if (start_in(*one, *base)) {
                return plan;
            }
        }
        return std::nullopt;
    }

    std::optional<RecoveryPlan> plan_for(const WalArchive& last, std::int64_t time) const {
        const auto base = std::ranges::find_if(
            snapshots_.rbegin(),
            snapshots_.rend(),
            [&](const ResticSnapshot& one) {
                return one.backup.time <= time && start_in(last, one);
            }
        );
        if (last.start_time > time) {
            return std::nullopt;
        }
        return base != snapshots_.rend() ? RecoveryPlan{*base, {last}} : plan_from_origin(last);
    }

    /// Returns true if the volume had returned to an earlier database by `time`, as after an
    /// upgrade that was undone. A database that a restore has replaced may go on too, on a lost
    /// node.
    bool was_abandoned(const WalArchive& archive, std::int64_t time) const {
        const auto goes_on = [&](const WalArchive& earlier) {
            const auto replaces_it = [&](const WalArchive& one) {
                return one.series == earlier.series && one.parent == earlier.id;
            };
            return earlier.series == archive.series && earlier.start_time < archive.start_time &&
                   earlier.end_time > archive.end_time &&
                   std::ranges::none_of(archives_, replaces_it) && plan_for(earlier, time);
        };
        return archive.end_time < time && std::ranges::any_of(archives_, goes_on);
    }

    /// Returns the plan for the archive that these volumes were writing at `time`.
    std::optional<RecoveryPlan> plan_at(const std::set<std::string>& series, std::int64_t time)
        const {
        std::optional<RecoveryPlan> best;
        for (const WalArchive& one : archives_) {
            if (series.contains(one.series) && !was_abandoned(one, time) &&
                (!best || best->archives.front().start_time < one.start_time)) {
                auto plan = plan_for(one, time);
                best = plan ? std::move(plan) : best;
            }
        }
        return best;
    }

    /// Follows a lost volume to the volumes that have replaced it. If an archive went on after a
    /// restore from it, that restore made a copy and not a replacement.
    std::string last_replacement(std::string series) const {
        for (std::size_t step = 0; step < archives_.size(); ++step) {
            const auto plan = plan_at({series}, kEndOfTime);
            const WalArchive* next = nullptr;
            for (const WalArchive& one : archives_) {
                if (plan && one.parent == plan->archives.front().id && one.series != series &&
                    one.start_time >= plan->archives.front().end_time &&
                    (next == nullptr || next->end_time < one.end_time)) {
                    next = &one;
                }
            }
            if (next == nullptr || !plan_at({next->series}, kEndOfTime)) {
                break;
            }
            series = next->series;
        }
        return series;
    }

    /// Returns true if the volume's next archive does not build on an earlier one. An archive that
    /// ended sooner was abandoned, and is not the next.
    bool is_followed_by_gap(const WalArchive& archive) const {
        const WalArchive* next = nullptr;
        for (const WalArchive& one : archives_) {
            if (one.series == archive.series && one.start_time > archive.start_time &&
                one.end_time >= archive.end_time &&
                (next == nullptr || one.start_time < next->start_time)) {
                next = &one;
            }
        }
        return next != nullptr && next->parent.empty();
    }

    /// Returns a volume and those from which it was restored.
    std::set<std::string> with_predecessors(const std::string& series) const {
        std::set<std::string> out{series};
        for (std::size_t known = 0; known != out.size();) {
            known = out.size();
            for (const WalArchive& one : archives_) {
                const WalArchive* parent = archive(one.parent);
                if (parent != nullptr && out.contains(one.series)) {
                    out.insert(parent->series);
                }
            }
        }
        return out;
    }

private:
    const std::vector<ResticSnapshot>& snapshots_;
    const std::vector<WalArchive>& archives_;
};

}  // namespace

Result<RecoveryPlan> plan_recovery(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const RecoveryRequest& request
) {
    const RecoveryCatalog catalog(snapshots, archives);
    if (catalog.archive(request.id) != nullptr) {
        if (auto plan = plan_for_archive(snapshots, archives, request.id, request.time)) {
            return std::move(*plan);
        }
        return fail(
            ErrorCode::NotFound, "the WAL archive {} has no base backup for that time", request.id
        );
    }
    const bool names_volume = !request.id.empty() && Uuid::parse(request.id).has_value();
    const std::string& wanted = names_volume ? request.id : request.series;
    const bool names_backup = !request.id.empty() && !names_volume;
    // A restored volume has an archive before it has a backup of its own.
    const auto own = names_backup ? std::nullopt : catalog.plan_at({wanted}, kEndOfTime);
    const bool has_only_wal = own && std::ranges::none_of(snapshots, [&](const auto& one) {
                                  return one.backup.series == wanted;
                              });
    NL_TRY(
        const ResticSnapshot newest,
        has_only_wal ? Result<ResticSnapshot>(own->snapshot)
                     : choose_snapshot(snapshots, request.id, request.series, request.continues)
    );
    if (names_backup && request.time.is_zero()) {
        const WalArchive* archive = catalog.archive(newest.backup.archive);
        return archive != nullptr && RecoveryCatalog::start_in(*archive, newest)
                   ? RecoveryPlan{newest, {*archive}, true}
                   : RecoveryPlan{newest};
    }
    std::string series = has_only_wal ? wanted : newest.backup.series;
    if (series != request.series) {
        series = catalog.last_replacement(series);
    }
    std::set<std::string> family{series};
    std::optional<RecoveryPlan> plain = RecoveryPlan{newest};
    if (!request.time.is_zero()) {
        family = catalog.with_predecessors(series);
        family.insert({newest.backup.series, wanted});
        plain.reset();
        for (const ResticSnapshot& one : snapshots) {
            if (family.contains(one.backup.series) && one.backup.time <= request.time.unix_ns) {
                plain = RecoveryPlan{one};
            }
        }
    }
    // A backup is newer than the archive if archiving was off, or the database was stopped.
    auto replayed =
        catalog.plan_at(family, request.time.is_zero() ? kEndOfTime : request.time.unix_ns);
    if (replayed && (!plain || plain->snapshot.backup.id == replayed->snapshot.backup.id ||
                     plain->snapshot.backup.time <= replayed->archives.front().end_time)) {
        const WalArchive& last = replayed->archives.front();
        replayed->ends_at_gap = (request.time.is_zero() || request.time.unix_ns > last.end_time) &&
                                catalog.is_followed_by_gap(last);
        if (replayed->ends_at_gap && !request.time.is_zero()) {
            return fail(
                ErrorCode::NotFound,
                "{} is in a gap of the archived WAL; the last time before it that can be restored "
                "is {}",
                to_rfc3339(request.time),
                to_rfc3339(WallTime{last.end_time})
            );
        }
        return *replayed;
    }
    if (!plain) {
        return fail(
            ErrorCode::NotFound,
            "no backup is as old as {}; `volume backup -list` shows the times that can be restored",
            to_rfc3339(request.time)
        );
    }
    return *plain;
}

std::optional<RecoveryPlan> plan_for_archive(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::string& id,
    WallTime time
) {
    const RecoveryCatalog catalog(snapshots, archives);
    const WalArchive* archive = catalog.archive(id);
    return archive == nullptr
               ? std::nullopt
               : catalog.plan_for(*archive, time.is_zero() ? kEndOfTime : time.unix_ns);
}

RecoveryPath::RecoveryPath(const RecoveryPlan& plan)
    : plan_(plan),
      timelines_(parse_wal_history(
          plan.archives.front().history, plan.archives.front().segment(0).timeline
      )) {}

std::int64_t RecoveryPath::first() const {
    const WalArchive& oldest = plan_.archives.back();
    return RecoveryCatalog::start_in(oldest, plan_.snapshot).value_or(oldest.first);
}

// As in PostgreSQL, a segment in which a timeline begins is read from that timeline.
WalSegment RecoveryPath::segment(std::int64_t number) const {
    WalSegment out = plan_.archives.front().segment(number);
    for (const WalTimeline& timeline : timelines_) {
        out.timeline = timeline.begin / out.bytes <= out.number ? timeline.id : out.timeline;
    }
    return out;
}

std::vector<const WalArchive*> RecoveryPath::archives_with(const WalSegment& segment) const {
    std::vector<const WalArchive*> out;
    for (const WalArchive& archive : plan_.archives) {
        if (std::cmp_equal(archive.timeline, segment.timeline) &&
            std::cmp_less_equal(archive.first, segment.number) &&
            std::cmp_less_equal(segment.number, archive.last)) {
            out.push_back(&archive);
        }
    }
    return out;
}

std::optional<BackupHistory> history_of(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::string& series
) {
    std::optional<BackupHistory> out;
    for (const ResticSnapshot& one : snapshots) {
        if (one.backup.series == series) {
            const WallTime time{one.backup.time};
            out = BackupHistory{series, out ? out->first : time, time};
        }
    }
    for (const WalArchive& one : archives) {
        if (out && one.series == series) {
            out->last = std::max(out->last, WallTime{one.end_time});
        }
    }
    return out;
}

std::vector<BackupHistory> earlier_histories(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::string& series
) {
    const auto own = history_of(snapshots, archives, series);
    std::set<std::string> seen = RecoveryCatalog(snapshots, archives).with_predecessors(series);
    const bool is_replacement = std::ranges::any_of(snapshots, [&](const ResticSnapshot& one) {
        return one.backup.series == series && !one.continues.empty();
    });
    std::vector<BackupHistory> out;
    if (!own || is_replacement || seen.size() > 1) {
        return out;
    }
    for (const ResticSnapshot& one : snapshots) {
        const auto other = seen.insert(one.backup.series).second
                               ? history_of(snapshots, archives, one.backup.series)
                               : std::nullopt;
        if (other && other->last <= own->first) {
            out.push_back(*other);
        }
    }
    return out;
}

std::vector<ExpiredWal> expired_wal(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::string& series
) {
    const auto oldest = std::ranges::find(snapshots, series, [](const ResticSnapshot& one) {
        return one.backup.series;
    });
    if (oldest == snapshots.end()) {
        return {};
    }
    const RecoveryCatalog catalog(snapshots, archives);
    const std::int64_t horizon = oldest->backup.time;
    Map<std::int64_t> needed;
    const auto need = [&](const WalArchive& archive, std::int64_t from) {
        std::int64_t& first = needed.try_emplace(archive.id, from).first->second;
        first = std::min(first, from);
    };
    for (const WalArchive& archive : archives) {
        bool has_old_base = false;
        for (const ResticSnapshot& one : snapshots) {
            if (const auto start = RecoveryCatalog::start_in(archive, one)) {
                need(archive, *start);
                has_old_base = has_old_base || one.backup.time <= horizon;
            }
        }
        // The backups of a lost volume never expire, so its successor's WAL must not wait for them.
        const bool is_superseded =
            archive.series == series && (has_old_base || archive.end_time < horizon);
        if (const auto plan = is_superseded ? std::nullopt : catalog.plan_from_origin(archive)) {
            for (std::size_t i = 0; i + 1 < plan->archives.size(); ++i) {
                need(plan->archives[i], plan->archives[i].first);
            }
        }
    }
    std::vector<ExpiredWal> out;
    for (const WalArchive& archive : archives) {
        const auto from = needed.find(archive.id);
        const bool is_latest = std::ranges::none_of(archives, [&](const WalArchive& other) {
            return other.series == archive.series && other.start_time > archive.start_time;
        });
        if (from == needed.end() && archive.end_time < horizon &&
            (archive.series != series || !is_latest)) {
            out.push_back({archive, std::nullopt});
        } else if (from != needed.end() && archive.series == series &&
                   from->second > archive.first) {
            // An archiver compares the last segment when it resumes.
            out.push_back({archive, std::min(from->second, archive.last)});
        }
    }
    return out;
}

}  // namespace nl::backup
