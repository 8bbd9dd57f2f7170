#pragma once
// Makes one cluster backup on the leader: first the volumes, so that the state records their
// backups, then the state and the images. All calls block.

#include "agent/backups/backup_archive.h"
#include "agent/backups/store_mark.h"
#include "agent/config/features/image_settings.h"
#include "agent/http/api_pump.h"
#include "agent/images/layer_store.h"
#include "api/backups/cluster_backup.h"

namespace nl::agent {

class BackupRun {
public:
    struct Parts {
        ApiPump& pump;
        const ImageSettings& images;
        std::string data_dir;
        /// Returns true once the server is stopping or has lost leadership.
        std::function<bool()> is_cancelled;
    };

    BackupRun(Parts parts, api::ClusterBackupRecord record, bool is_scheduled)
        : parts_(std::move(parts)), record_(std::move(record)), is_scheduled_(is_scheduled) {}

    /// Makes the backup, records the result, and returns its problems. Fails only if the result
    /// could not be recorded, in which case the backup remains due.
    Result<std::vector<std::string>> run();
    /// Backs up only the state and the keys, which pauses no database and expires no complete
    /// backup. It leaves the result of the last whole backup as it is. Fails if no backup was made.
    Result<void> run_for_state(const std::string& id);

private:
    Result<void> back_up(WallTime started);
    Result<void> back_up_only_state(const std::string& id);
    /// Opens and checks the store, and makes sure that the state has the key of volume backups.
    Result<LayerStore> prepare_store(const api::OutputStoreConfig& config, StoreUse use);
    BackupArchive open_archive(const LayerStore& store) const;
    /// Completes the backup, and checks that a restore would find it.
    static Result<void> commit(
        BackupArchive& archive, const std::string& id, const BackupManifest& manifest
    );
    /// Fails if the store is a directory, and not the one that the cluster has used.
    Result<void> check_store(const api::OutputStoreConfig& config, StoreUse use);
    /// Returns the number of volumes that were backed up.
    std::size_t back_up_volumes(const std::string& id);
    Result<void> back_up_volume(const server::BackupVolume& volume, const std::string& id);
    Result<void> wait_for_job(const std::string& ns, const std::string& job_id);
    Result<BackupManifest> back_up_state(BackupArchive& archive, const std::string& id);
    /// Returns the number of images.
    Result<std::size_t> back_up_images(BackupArchive& archive, BackupManifest& manifest);

    api::Context context() const { return parts_.pump.backend().context(); }
    Result<void> execute(api::Outcome outcome);
    Result<api::ServerAnswered> call_server(api::ServerCall call);
    void add_problem(std::string problem);

    Parts parts_;
    api::ClusterBackupRecord record_;
    bool is_scheduled_;
    /// The api::store_version() of the store that this backup goes to.
    std::int64_t store_version_{};
    /// The api::last_volume_change() that the saved state includes.
    std::int64_t volume_change_{};
};

}  // namespace nl::agent
