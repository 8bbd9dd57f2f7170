#include "agent/backups/store_survey.h"

#include "agent/backups/restore_files.h"
#include "agent/backups/store_check.h"
#include "agent/backups/store_mark.h"
#include "agent/images/layer_store.h"
#include "api/backups/backup_scrubs.h"
#include "api/backups/cluster_backup.h"
#include "api/handling/writing.h"
#include "io/clock.h"
#include "io/files.h"

#include <set>
#include <thread>

namespace nl::agent {
namespace {

/// Requests to S3 can cost money, and a bucket cannot be swapped like a disk.
constexpr Duration kDirectorySurveyInterval = seconds(15);
constexpr Duration kBucketSurveyInterval = hours(1);
/// One request finds a revoked key. It also follows each job's report, as of a failed backup.
constexpr Duration kBucketProbeInterval = minutes(5);
constexpr Duration kBucketProbePauseMin = seconds(2);
constexpr Duration kFailedSurveyInterval = seconds(15);
/// A store that takes longer than this is reported as not responding.
constexpr Duration kSurveyTimeout = seconds(30);
/// A cancelled request to S3 ends within this time.
constexpr std::chrono::seconds kSurveyCancelWait{2};

Map<std::vector<std::string>> recorded_backups(const api::Context& context) {
    Map<std::vector<std::string>> out;
    for (const std::string& repository : api::recorded_repositories(context)) {
        const auto record = api::backup_record(context, repository).value_or(api::BackupRecord{});
        std::set<std::string> ids;
        for (const model::VolumeBackup& backup : record.backups) {
            ids.insert(backup.id);
        }
        for (const auto& [series, last] : record.series) {
            ids.insert(last.backup_id);
        }
        ids.erase("");
        if (!ids.empty()) {
            out[repository].assign(ids.begin(), ids.end());
        }
    }
    return out;
}

Result<Map<std::vector<std::string>>> missing_backups(
    drivers::OutputStore& store, Map<std::vector<std::string>> recorded, bool is_directory
) {
    for (auto& [repository, ids] : recorded) {
        const std::string directory = fmt::format("_backups/{}/snapshots/", repository);
        const auto listed = store.list(directory);
        // A server that does not run as root cannot read restic's directories.
        if (!listed && is_directory && listed.error().code == ErrorCode::PermissionDenied) {
            ids.clear();
            continue;
        }
        NL_TRY_VOID(listed);
        std::erase_if(ids, [&](const std::string& id) {
            return std::ranges::any_of(*listed, [prefix = directory + id](const io::S3Object& one) {
                return one.name.starts_with(prefix);
            });
        });
    }
    return recorded;
}

void record_listing(
    const std::vector<std::string>& missing, const std::string& disk, api::BackupRecord& record
) {
    // Another configuration is a new store, in which the volumes do need their backups.
    const bool is_rotation = disk != record.listed_disk && !disk.empty() &&
                             record.listed_disk.starts_with(disk.substr(0, disk.find(' ')));
    if (is_rotation) {
        record.on_other_disks = missing;
    } else if (disk != record.listed_disk) {
        record.on_other_disks.clear();
    }
    std::erase_if(record.on_other_disks, [&](const std::string& id) {
        return std::ranges::count(missing, id) == 0;
    });
    record.missing = missing;
    record.listed_disk = disk;
}

}  // namespace

StoreSurvey::~StoreSurvey() {
    *is_cancelled_ = true;
    if (listing_.valid()) {
        listing_.wait_for(kSurveyCancelWait);
    }
}

void StoreSurvey::note_changes(const api::Context& context) {
    if (const Index index = api::backup_records_index(context.state); index != records_) {
        records_ = index;
        probe_due_ = std::min(probe_due_, started_ + kBucketProbePauseMin);
        const std::int64_t requested = api::scrub_request_time(context);
        due_ = std::exchange(request_time_, requested) == requested ? due_ : Instant{};
    }
    // `cluster backup` says why it waits.
    if (const auto cluster =
            is_bucket_ ? api::cluster_backup_record(context) : api::ClusterBackupRecord{};
        cluster && cluster->requested != cluster->completed) {
        probe_due_ = std::min(probe_due_, started_ + kFailedSurveyInterval);
    }
}

void StoreSurvey::start(const api::Context& context, bool is_complete) {
    due_ = is_complete ? io::now() + kDirectorySurveyInterval : due_;
    probe_due_ = io::now() + kBucketProbeInterval;
    is_complete_ = is_complete;
    auto config = api::backup_store(context);
    const auto identity = api::store_identity(context);
    Backups recorded = is_complete ? recorded_backups(context) : Backups{};
    // A restore from an incomplete copy of the store must fail, and not skip the missing volumes.
    const bool is_restoring = io::exists(data_dir_ + kRestoreManifestFile);
    if (!config || !identity || is_restoring) {
        return;
    }
    is_bucket_ = config->kind == "s3";
    const auto directory = host_volumes_.find(config->volume);
    if (!is_bucket_ && (recorded.empty() || directory == host_volumes_.end())) {
        return;
    }
    config->prefix = api::restic_store_prefix(config->prefix);
    std::packaged_task<Result<Listing>()> list(
        [store = *config,
         path = is_bucket_ ? std::string() : directory->second,
         data_dir = data_dir_,
         wanted = *identity,
         all = std::move(recorded),
         flag = is_cancelled_]() -> Result<Listing> {
            const auto is_cancelled = [flag] { return flag->load(); };
            if (path.empty()) {
                NL_TRY(const auto bucket, open_s3_store(store, is_cancelled, io::kS3RetryBriefly));
                if (all.empty()) {
                    NL_TRY_VOID(bucket->list(kTestLocksDirectory));
                }
                NL_TRY(Backups missing, missing_backups(*bucket, all, false));
                return Listing{.missing = std::move(missing)};
            }
            // The wrong directory is reported by itself, and says nothing about the store.
            if (!observe_store(path, data_dir, wanted, StoreUse::Read).wrong_path.empty()) {
                return Listing{};
            }
            const std::string disk = disk_identity(path, wanted);
            NL_TRY(
                Backups missing,
                missing_backups(*drivers::open_output_directory(path, is_cancelled), all, true)
            );
            // A listing during which the disk was swapped describes neither disk.
            return disk == disk_identity(path, wanted) ? Listing{std::move(missing), disk}
                                                       : Listing{};
        }
    );
    listing_ = list.get_future();
    started_ = io::now();
    std::thread(std::move(list)).detach();
}

std::vector<api::Outcome> StoreSurvey::poll(const std::function<api::Context()>& make_context) {
    const api::Context context = make_context();
    if (!context.state) {
        return {};
    }
    if (const std::int64_t store = api::store_version(context.state); store != store_) {
        *is_cancelled_ = true;
        is_cancelled_ = std::make_shared<std::atomic<bool>>(false);
        listing_ = {};
        store_ = store;
        due_ = {};
    }
    if (!listing_.valid()) {
        note_changes(context);
        if (const bool is_due = io::now() >= due_;
            is_due || (is_bucket_ && io::now() >= probe_due_)) {
            start(context, is_due);
        }
        return {};
    }
    std::vector<api::Outcome> writes;
    api::StoreProblem problem{.store = store_};
    if (listing_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
        if (io::now() < started_ + kSurveyTimeout) {
            return {};
        }
        problem.text = "the store does not respond, so its backups may not be there";
    } else if (const auto listing = listing_.get(); !listing) {
        due_ = io::now() + kFailedSurveyInterval;
        problem.is_absent = listing.error().code == ErrorCode::NotFound;
        problem.text = fmt::format(
            "the store {}: {}",
            problem.is_absent ? "is absent" : "cannot be listed",
            listing.error().message
        );
    } else {
        // A backup that is missing has a condition, which should end soon after its return.
        const bool lacks_any = std::ranges::any_of(listing->missing, [](const auto& entry) {
            return !entry.second.empty();
        });
        const Duration interval = !is_bucket_ ? kDirectorySurveyInterval
                                  : lacks_any ? kBucketProbeInterval
                                              : kBucketSurveyInterval;
        due_ = is_complete_ ? io::now() + interval : due_;
        for (const auto& [repository, ids] : listing->missing) {
            if (const auto known = api::backup_record(context, repository);
                known && (known->missing != ids || known->listed_disk != listing->disk)) {
                writes.push_back(api::change_backup_record(
                    make_context(),
                    repository,
                    [lacking = ids, disk = listing->disk](api::BackupRecord& record) {
                        record_listing(lacking, disk, record);
                    },
                    [](const api::Context& c) -> api::Outcome {
                        return api::write_empty(c.state.index());
                    }
                ));
            }
        }
    }
    if (auto write = api::record_listing_problem(problem, context)) {
        writes.push_back(std::move(*write));
    }
    return writes;
}

}  // namespace nl::agent
