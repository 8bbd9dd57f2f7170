#pragma once
// Finds out which of the cluster's backups the store has now. A disk can be replaced or emptied,
// so the record of the last backup does not tell.

#include "agent/backups/backup_archive.h"
#include "agent/config/features/image_settings.h"
#include "api/backups/cluster_backup.h"

#include <atomic>
#include <future>
#include <memory>

namespace nl::agent {

/// Returns the IDs that api::ClusterBackupRecord::backups holds.
Result<std::vector<std::string>> newest_cluster_backups(BackupArchive& archive);

/// Lists the backups on a thread of its own, because a share whose server is down can block
/// forever. The listing fails if the store's directory is not the one that the cluster has used.
class StoreListing {
public:
    using Ids = Result<std::vector<std::string>>;

    StoreListing(
        const api::Context& context,
        const ImageSettings& images,
        const std::string& data_dir,
        const std::string& recovery_key
    );
    /// Cancels the listing, and waits briefly for its end.
    ~StoreListing();
    StoreListing(const StoreListing&) = delete;
    StoreListing& operator=(const StoreListing&) = delete;

    /// Returns the result if it arrives within a moment. It is returned only once.
    std::optional<Ids> take();

private:
    std::shared_ptr<std::atomic<bool>> is_cancelled_ = std::make_shared<std::atomic<bool>>(false);
    std::future<Ids> ids_;
};

}  // namespace nl::agent
