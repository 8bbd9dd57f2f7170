#pragma once
// Runs api/backups/backup_upkeep.h on the leader, on a dedicated thread.

#include "agent/backups/store_survey.h"
#include "agent/http/api_pump.h"
#include "api/backups/task_facts.h"
#include "io/loop.h"

#include <atomic>
#include <future>
#include <memory>

namespace nl::agent {

class BackupUpkeepLoop {
public:
    /// `host_volumes` has the paths of this machine's static host volumes, by name.
    BackupUpkeepLoop(ApiPump& pump, StringMap host_volumes, std::string data_dir);
    ~BackupUpkeepLoop();
    BackupUpkeepLoop(const BackupUpkeepLoop&) = delete;
    BackupUpkeepLoop& operator=(const BackupUpkeepLoop&) = delete;

private:
    void tick();
    void look_after_volumes();
    void start_due_scrub();
    void expire_outputs();
    /// Notices when a directory store disappears or returns between backups.
    void watch_store();
    void carry_out(const std::string& subject, api::Outcome write);

    ApiPump& pump_;
    StringMap host_volumes_;
    std::string data_dir_;
    /// Valid while the store's directory is being read.
    std::future<api::StoreObservation> observation_;
    Instant next_observation_;
    /// When to look for a due scrub, unless api::backup_records_index() changes earlier.
    Instant next_scrub_check_;
    Index scrub_check_index_;
    /// When to delete expired outputs, unless api::output_expiry_index() changes earlier.
    Instant next_expiry_;
    Index expiry_index_;
    StoreSurvey survey_{host_volumes_, data_dir_};
    /// The number of writes in flight. Their callbacks may outlive this object.
    std::shared_ptr<std::atomic<int>> writes_ = std::make_shared<std::atomic<int>>(0);
    io::EventLoop loop_{{.name = "backup-upkeep"}};
};

}  // namespace nl::agent
