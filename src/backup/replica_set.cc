#include "backup/replica_set.h"

#include <algorithm>

namespace nl::backup {
namespace {

constexpr const char* kPatroniFile = "patroni.dynamic.json";

struct ArchiveSpan {
    const WalArchive* first{};
    const WalArchive* last{};

    /// Only a standby begins on a later timeline without having been restored.
    bool began_with_promotion() const { return first->parent.empty() && first->timeline > 1; }
};

Map<ArchiveSpan> spans_of_series(const std::vector<WalArchive>& archives) {
    Map<ArchiveSpan> out;
    for (const WalArchive& one : archives) {
        ArchiveSpan& span = out.try_emplace(one.series, ArchiveSpan{&one, &one}).first->second;
        span.first = one.start_time < span.first->start_time ? &one : span.first;
        span.last = one.start_time > span.last->start_time ? &one : span.last;
    }
    return out;
}

Result<Bytes> archived_system_id(WalStore& store, const WalArchive& archive) {
    NL_TRY(const Bytes header, store.last_segment_header(archive));
    return wal_system_id(header);
}

}  // namespace

bool is_patroni_member(const PostgresDirectory& data) {
    return data.files.has(kPatroniFile);
}

Result<std::set<std::string>> find_members(
    WalStore& store,
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::string& volume,
    const std::string& own
) {
    const Map<ArchiveSpan> spans = spans_of_series(archives);
    const bool has_promotion = std::ranges::any_of(spans, [](const auto& entry) {
        return entry.second.began_with_promotion();
    });
    Bytes system;
    if (const auto data = PostgresDirectory::find(volume);
        !volume.empty() && data && is_patroni_member(*data)) {
        system = data->system_id();
    } else if (has_promotion && spans.size() > 1 && !history_of(snapshots, archives, own)) {
        const auto newest = std::ranges::max_element(archives, {}, &WalArchive::start_time);
        NL_TRY(system, archived_system_id(store, *newest));
    }
    std::set<std::string> out;
    if (system.empty()) {
        return out;
    }
    for (const auto& [series, span] : spans) {
        NL_TRY(const Bytes theirs, archived_system_id(store, *span.last));
        if (theirs == system) {
            out.insert(series);
        }
    }
    const bool has_other_member = out.size() > out.count(own);
    return has_other_member ? out : std::set<std::string>();
}

Result<RecoveryPlan> plan_across_members(
    const std::vector<ResticSnapshot>& snapshots,
    const std::vector<WalArchive>& archives,
    const std::set<std::string>& members,
    WallTime time
) {
    NL_ASSERT(!members.empty());
    const std::string& common = *members.begin();
    std::vector<WalArchive> merged;
    for (const WalArchive& one : archives) {
        if (members.contains(one.series)) {
            merged.emplace_back(one).series = common;
        }
    }
    std::ranges::sort(merged, {}, &WalArchive::start_time);
    // A primary that was lost uploads its last WAL when it returns, long after it was replaced.
    for (std::size_t i = 0; i + 1 < merged.size(); ++i) {
        merged[i].end_time = std::min(merged[i].end_time, merged[i + 1].start_time);
    }
    // The copies of a standby's files have no WAL to follow.
    std::vector<ResticSnapshot> bases;
    for (const ResticSnapshot& one : snapshots) {
        if (members.contains(one.backup.series) && !one.backup.archive.empty()) {
            bases.emplace_back(one).backup.series = common;
        }
    }
    NL_TRY(RecoveryPlan plan, plan_recovery(bases, merged, {"", common, "", time}));
    for (const ResticSnapshot& one : snapshots) {
        if (one.backup.id == plan.snapshot.backup.id) {
            plan.snapshot = one;
        }
    }
    return plan;
}

}  // namespace nl::backup
