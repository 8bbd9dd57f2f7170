#include "agent/backups/cluster_backups.h"

#include "agent/backups/restore_files.h"
#include "agent/http/buffered_response.h"
#include "api/host_volumes/volume_moves.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "model/host_volume.h"
#include "server/volumes/volume_location.h"

#include <fmt/ranges.h>
#include <sys/stat.h>

namespace nl::agent {
namespace {

/// Backup IDs have a resolution of one second, so this must not be shorter.
constexpr Duration kBackupCheckInterval = seconds(1);
/// The pause after a backup whose result could not be recorded.
constexpr Duration kBackupRepeatDelay = seconds(15);
/// Finding out whether a volume is new decrypts the records of all volumes.
constexpr Duration kNewVolumeCheckInterval = seconds(3);
/// The pause between two backups of the state for new volumes, so that many share one.
constexpr Duration kNewVolumeBackupPause = seconds(10);
/// A restore that has been unfinished for this long is reported as a failed backup.
constexpr Duration kRestoreGracePeriod = hours(1);
/// Requests to S3 can cost money, and a bucket cannot be swapped like a disk.
constexpr Duration kDirectoryListingInterval = seconds(15);
constexpr Duration kBucketListingInterval = hours(1);

bool are_volumes_available(const state::Snapshot& state) {
    for (const model::HostVolume& volume : state.host_volumes()) {
        const model::Node* node = state.node(Uuid::parse(volume.node_id).value_or(Uuid()));
        if (volume.state != model::kVolumeReady || node == nullptr ||
            node->status != model::NodeStatus::Ready) {
            return false;
        }
    }
    return true;
}

}  // namespace

ClusterBackups::ClusterBackups(Parts parts) : parts_(std::move(parts)) {
    if (struct stat info{}; ::stat((parts_.data_dir + kRestoreManifestFile).c_str(), &info) == 0) {
        restore_time_ = WallTime{seconds(info.st_mtim.tv_sec).ns + info.st_mtim.tv_nsec};
    }
    loop_.start();
    loop_.must_post([this] { tick(); });
}

ClusterBackups::~ClusterBackups() {
    is_stopping_ = true;
    loop_.stop();
}

void ClusterBackups::tick() {
    locate_moved_volumes();
    const auto done = back_up_if_due();
    if (!done) {
        io::log_warn("server", "the cluster backup will be repeated: {}", done.error().message);
    }
    static_cast<void>(loop_.run_at(
        io::now() + (done ? kBackupCheckInterval : kBackupRepeatDelay), [this] { tick(); }
    ));
}

void ClusterBackups::carry_out(api::Outcome outcome) {
    const auto log_failure = [](const api::Response& response) {
        if (response.status != 200) {
            io::log_warn("server", "failed to update the records of backups: {}", response.body);
        }
    };
    parts_.pump.carry_out(
        std::move(outcome), {.sink = std::make_shared<BufferedResponse>(log_failure)}
    );
}

void ClusterBackups::locate_moved_volumes() {
    ApiBackend& backend = parts_.pump.backend();
    const api::Context context = backend.context();
    if (!backend.leader().self || !context.state) {
        return;
    }
    for (const model::HostVolume& volume : context.state.host_volumes()) {
        if (const model::Node* node = server::node_of_moved_volume(context.state, volume)) {
            io::log_info("server", "found the volume \"{}\" on node {}", volume.name, node->name);
            carry_out(api::record_volume_node(volume, *node, backend.context()));
        }
    }
}

// A backup's state is saved while that backup is still due. Repeating it right after the restore
// would make an incomplete backup the newest one.
bool ClusterBackups::drop_restored_requests(
    const api::ClusterBackupRecord& record, const api::Context& context
) {
    if (!restore_time_) {
        return false;
    }
    const auto drop = [since = restore_time_->unix_ns](api::ClusterBackupRecord& latest) {
        latest.completed = latest.request_time < since ? latest.requested : latest.completed;
        if (!latest.plan.schedule.empty()) {
            latest.schedule_time = std::max(latest.schedule_time, since);
            latest.volume_change = std::max(latest.volume_change, since);
        }
    };
    api::ClusterBackupRecord wanted = record;
    drop(wanted);
    if (wanted.completed == record.completed && wanted.schedule_time == record.schedule_time) {
        return false;
    }
    carry_out(api::change_cluster_backup(context, drop));
    return true;
}

Result<void> ClusterBackups::back_up_if_due() {
    ApiBackend& backend = parts_.pump.backend();
    if (!backend.leader().self) {
        listing_.reset();
        return {};
    }
    api::Context context = backend.context();
    auto record = api::cluster_backup_record(context);
    if (!record || drop_restored_requests(*record, context)) {
        return {};
    }
    const auto next = api::next_cluster_backup(*record, context);
    const bool is_scheduled = next && *next <= context.wall;
    // Nodes stop trusting the CA in older backups once a rotation completes. The removal of a lost
    // server starts a rotation before its volumes are restored, so this backup waits for them.
    const bool has_new_ca = !record->backups.empty() &&
                            record->pin != context.agent->authority->facts().pin &&
                            are_volumes_available(context.state);
    if (!is_scheduled && !has_new_ca && record->requested == record->completed) {
        look_after_store(std::move(*record), std::move(context));
        return {};
    }
    if (io::exists(parts_.data_dir + kRestoreManifestFile) &&
        context.wall < context.agent->started + kRestoreGracePeriod) {
        return {};
    }
    // A backup can take hours, and should not keep an old version of the state in memory.
    context.state = {};
    // A listing that has already begun would miss this backup.
    listing_.reset();
    BackupRun run(run_parts(), std::move(*record), is_scheduled);
    NL_TRY(const auto problems, run.run());
    if (!problems.empty()) {
        io::log_error("server", "the cluster backup is incomplete: {}", fmt::join(problems, "; "));
    }
    return {};
}

void ClusterBackups::look_after_store(api::ClusterBackupRecord record, api::Context context) {
    const std::int64_t version = api::store_version(context.state);
    // A first store gets its schedule a moment after it was configured.
    if (const auto settings = std::pair(version, record.plan.schedule); settings != listed_for_) {
        listed_for_ = settings;
        state_backup_id_.clear();
        listing_.reset();
        next_listing_ = {};
    }
    const auto store = api::backup_store(context);
    if (!store || record.key.empty() || io::exists(parts_.data_dir + kRestoreManifestFile)) {
        return;
    }
    if (io::now() >= next_state_backup_) {
        next_state_backup_ = io::now() + kNewVolumeCheckInterval;
        if (api::has_volume_newer_than_state_backup(record, context)) {
            listing_.reset();
            context.state = {};
            back_up_state(std::move(record));
            next_state_backup_ = std::max(next_state_backup_, io::now() + kNewVolumeBackupPause);
            return;
        }
    }
    if (!listing_ && io::now() >= next_listing_) {
        listing_.emplace(context, parts_.images, parts_.data_dir, record.key);
    }
    const auto ids = listing_ ? listing_->take() : std::nullopt;
    if (!ids) {
        return;
    }
    listing_.reset();
    next_listing_ = io::now() + kDirectoryListingInterval;
    const bool is_listed = record.listed_store == version;
    if (!*ids) {
        // Until a store has been listed, the status must say why it has no backup.
        const std::string error = "cannot list the store's backups: " + ids->error().message;
        if (!is_listed && error != record.state_backup_error) {
            carry_out(api::change_cluster_backup(context, [error](auto& latest) {
                latest.state_backup_error = error;
            }));
        }
        return;
    }
    const std::vector<std::string>& found = **ids;
    if (found.empty() && !record.plan.schedule.empty()) {
        record.backups.clear();
        context.state = {};
        back_up_state(std::move(record));
        return;
    }
    if (!is_listed || found != record.backups) {
        carry_out(api::change_cluster_backup(context, [found, version](auto& latest) {
            latest.backups = found;
            latest.listed_store = version;
            latest.state_backup_error.clear();
        }));
    }
    if (store->kind == "s3") {
        next_listing_ = io::now() + kBucketListingInterval;
    }
}

void ClusterBackups::back_up_state(api::ClusterBackupRecord record) {
    // A repeated attempt overwrites the objects of the last one, so failures cannot fill the store.
    if (state_backup_id_.empty()) {
        state_backup_id_ = api::cluster_backup_id(io::wall_now());
    }
    const auto done =
        BackupRun(run_parts(), std::move(record), false).run_for_state(state_backup_id_);
    if (done) {
        state_backup_id_.clear();
    } else {
        next_state_backup_ = io::now() + kBackupRepeatDelay;
        io::log_warn("server", "cannot back up the cluster's state: {}", done.error().message);
    }
}

BackupRun::Parts ClusterBackups::run_parts() {
    const auto is_cancelled = [this] {
        return is_stopping_ || !parts_.pump.backend().leader().self;
    };
    return {parts_.pump, parts_.images, parts_.data_dir, is_cancelled};
}

}  // namespace nl::agent
