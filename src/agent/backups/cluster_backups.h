#pragma once
// Starts a cluster backup on the leader when one is requested or scheduled, after the CA has
// changed, when the store has none, and after a volume's first backup. It also corrects what a
// restored state says about backups and volumes. Backups run one at a time on a dedicated thread.

#include "agent/backups/backup_run.h"
#include "agent/backups/store_listing.h"
#include "agent/config/features/image_settings.h"
#include "agent/http/api_pump.h"
#include "api/backups/cluster_backup.h"
#include "io/loop.h"

#include <atomic>
#include <string>

namespace nl::agent {

class ClusterBackups {
public:
    struct Parts {
        ApiPump& pump;
        ImageSettings images;
        std::string data_dir;
    };

    explicit ClusterBackups(Parts parts);
    /// Interrupts a backup in progress, which the next leader repeats.
    ~ClusterBackups();
    ClusterBackups(const ClusterBackups&) = delete;
    ClusterBackups& operator=(const ClusterBackups&) = delete;

private:
    void tick();
    Result<void> back_up_if_due();
    /// Records the backups that the store has, and backs up the state if it has none.
    void look_after_store(api::ClusterBackupRecord record, api::Context context);
    void back_up_state(api::ClusterBackupRecord record);
    BackupRun::Parts run_parts();
    /// Returns true if the record had backups due that were meant for the cluster before the
    /// restore.
    bool drop_restored_requests(
        const api::ClusterBackupRecord& record, const api::Context& context
    );
    void locate_moved_volumes();
    void carry_out(api::Outcome outcome);

    Parts parts_;
    /// When the restore began, if this agent started with an unfinished one.
    std::optional<WallTime> restore_time_;
    std::optional<StoreListing> listing_;
    /// The api::store_version() and the schedule at the last listing, and when the next is due.
    std::pair<std::int64_t, std::string> listed_for_;
    Instant next_listing_;
    /// Set while attempts to back up the state fail.
    std::string state_backup_id_;
    Instant next_state_backup_;
    std::atomic<bool> is_stopping_{false};
    io::EventLoop loop_{{.name = "backups"}};
};

}  // namespace nl::agent
