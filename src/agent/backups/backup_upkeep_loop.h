#pragma once
// Runs api/backups/backup_upkeep.h on the leader, on a dedicated thread.

#include "agent/http/api_pump.h"
#include "io/loop.h"

#include <atomic>
#include <memory>

namespace nl::agent {

class BackupUpkeepLoop {
public:
    explicit BackupUpkeepLoop(ApiPump& pump);
    ~BackupUpkeepLoop();
    BackupUpkeepLoop(const BackupUpkeepLoop&) = delete;
    BackupUpkeepLoop& operator=(const BackupUpkeepLoop&) = delete;

private:
    void tick();
    void look_after_volumes();

    ApiPump& pump_;
    /// The number of writes in flight. Their callbacks may outlive this object.
    std::shared_ptr<std::atomic<int>> writes_ = std::make_shared<std::atomic<int>>(0);
    io::EventLoop loop_{{.name = "backup-upkeep"}};
};

}  // namespace nl::agent
