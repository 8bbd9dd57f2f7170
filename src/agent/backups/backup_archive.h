#pragma once
// One cluster's encrypted backups in the store (docs/formats/cluster_backup.md). Calls block and
// are not thread-safe.

#include "api/cluster/cluster_ca.h"
#include "drivers/outputs/output_store.h"
#include "io/storage/spool_file.h"

#include <set>
#include <string>
#include <vector>

namespace nl::agent {

/// The directory in the store that has the backups of all clusters.
inline constexpr const char* kClusterBackupDirectory = "_cluster/";

struct BackupManifest {
    std::string region;
    api::CaState authority;
    Duration certificate_ttl;
    /// Unlocks the root keys in the snapshot.
    std::string snapshot_key;
    /// The image layers, as "NAMESPACE/DIGEST".
    std::vector<std::string> layers;
    /// The IDs of the servers, and of the nodes that ran on them.
    std::vector<std::string> servers;
    std::vector<std::string> server_nodes;
    /// The name of the host volume that is the store; empty for S3.
    std::string store_volume;
    /// True if the backup has copied no volumes and no images.
    bool has_only_state{};
    NL_FIELDS(
        BackupManifest,
        (1, region),
        (2, authority),
        (3, certificate_ttl),
        (4, snapshot_key),
        (5, layers),
        (6, servers),
        (7, server_nodes),
        (8, store_volume),
        (9, has_only_state)
    )
};

/// These encrypt and decrypt one object in memory, in the format of cluster backups. Errors:
/// Corruption, also for another secret or name.
Bytes seal_backup_object(const std::string& secret, const std::string& name, BytesView plain);
Result<Bytes> open_backup_object(
    const std::string& secret, const std::string& name, BytesView sealed
);

class BackupArchive {
public:
    /// `store` must outlive the archive. Uploads are staged in the file `spool`.
    BackupArchive(drivers::OutputStore& store, std::string recovery_key, std::string spool);

    static std::string state_object(const std::string& id) { return "backups/" + id + "/state"; }
    static std::string layer_object(const std::string& key) { return "layers/" + key; }

    /// Encrypts and uploads an object, and then reads it back to verify it.
    Result<void> write(const std::string& name, const io::ByteSource& source);
    /// Passes only authenticated data to `sink`. Errors: Corruption, and those of the store.
    Result<void> read(const std::string& name, const io::ByteSink& sink);
    /// Returns the names of all objects.
    Result<std::set<std::string>> objects();

    /// Completes a backup. Call it after all of the backup's objects are written.
    Result<void> commit(const std::string& id, const BackupManifest& manifest);
    Result<BackupManifest> manifest(const std::string& id);
    /// Returns the IDs of complete backups, oldest first.
    Result<std::vector<std::string>> backups();
    /// Deletes a backup, but none of its layers.
    Result<void> remove(const std::string& id);
    /// Deletes all objects that neither the backup `current` nor the newest `keep` backups need.
    /// Backups that have only the state do not count towards `keep`.
    Result<void> prune(std::size_t keep, const std::string& current);

private:
    drivers::OutputStore& store_;
    std::string recovery_key_;
    std::string spool_;
    std::string prefix_;
};

}  // namespace nl::agent
