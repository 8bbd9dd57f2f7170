#include "backup/archive_auditor.h"

#include "backup/archive_fence.h"
#include "backup/restore_check.h"
#include "base/backoff.h"

#include <algorithm>
#include <chrono>

namespace nl::backup {
namespace {

/// The interval doubles from the first to the second value, because a fork follows a restore soon.
constexpr Duration kAuditIntervalMin = seconds(15);
constexpr Duration kAuditIntervalMax = minutes(2);
constexpr Duration kAuditTimeout = minutes(10);

}  // namespace

std::optional<Result<ArchiveAuditor::Findings>> ArchiveAuditor::poll(const std::string& archive) {
    if (running_.valid()) {
        if (running_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
            return std::nullopt;
        }
        due_.reset();
        return running_.get();
    }
    if (archive.empty()) {
        return std::nullopt;
    }
    if (!due_) {
        interval_ = Backoff{kAuditIntervalMin, kAuditIntervalMax}.after(interval_);
        due_ = io::now() + interval_;
    }
    if (io::now() >= *due_) {
        Restic restic =
            session_.make_restic([this, until = io::now() + kAuditTimeout]() -> Result<void> {
                if (is_cancelled_ || io::now() >= until) {
                    return fail(ErrorCode::Timeout, "the store did not respond in time");
                }
                return {};
            });
        last_backup_id_ = session_.permit.last_backup_id;
        running_ = std::async(
            std::launch::async,
            [this, archive, permit = session_.permit, own = std::move(restic)]() mutable {
                return audit(permit, own, archive);
            }
        );
    }
    return std::nullopt;
}

Result<void> ArchiveAuditor::read_snapshots(WalStore& store, Restic& restic) {
    NL_TRY(auto names, store.list_snapshots());
    if (names != snapshot_names_) {
        auto all = restic.open(false);
        if (!all && all.error().code != ErrorCode::NotFound) {
            return std::unexpected(all.error());
        }
        snapshots_ = std::move(all).value_or(std::vector<ResticSnapshot>());
        snapshot_names_ = std::move(names);
    }
    return {};
}

Result<ArchiveAuditor::Findings> ArchiveAuditor::audit(
    const model::BackupPermit& permit, Restic& restic, const std::string& id
) {
    const auto given_up = [this, until = io::now() + kAuditTimeout] {
        return is_cancelled_ || io::now() >= until;
    };
    NL_TRY(WalStore store, WalStore::open(permit, given_up, io::kS3RetryBriefly));
    NL_TRY_VOID(read_snapshots(store, restic));
    NL_TRY(const WalListing listed, store.archives({id}));
    const std::vector<WalArchive>& archives = listed.archives;
    Findings out;
    NL_TRY(out.check, RestoreChecker(store, snapshots_, archives).check(id, false));
    for (const WalArchive& other : archives) {
        if (other.series != permit.series || other.id == id) {
            continue;
        }
        auto& [end_time, fork] = forks_[other.id];
        // Retention may have removed the segments of a fork that is long past.
        if (end_time != other.end_time) {
            const auto counted = commits_after_fence(store, other);
            fork = counted.value_or(fork);
            end_time =
                counted || counted.error().code == ErrorCode::NotFound ? other.end_time : end_time;
        }
        out.fork = fork.last_commit_time > out.fork.last_commit_time ? fork : out.fork;
    }
    return out;
}

}  // namespace nl::backup
