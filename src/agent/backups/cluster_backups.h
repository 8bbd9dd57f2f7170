#pragma once
// Starts a cluster backup on the leader when one is requested or scheduled, and after the CA has
// changed. It also corrects what a restored state says about backups and volumes. Backups run one
// at a time on a dedicated thread.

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
    std::atomic<bool> is_stopping_{false};
    io::EventLoop loop_{{.name = "backups"}};
};

}  // namespace nl::agent
