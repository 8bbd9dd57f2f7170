#pragma once
// Runs api/backups/backup_upkeep.h on the leader, on a dedicated thread.

#include "agent/http/api_pump.h"
#include "io/loop.h"

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>

namespace nl::agent {

class BackupUpkeepLoop {
public:
    /// `on_failure` sends a notification. It is called on this object's thread.
    BackupUpkeepLoop(ApiPump& pump, std::function<void(std::string problem)> on_failure);
    ~BackupUpkeepLoop();
    BackupUpkeepLoop(const BackupUpkeepLoop&) = delete;
    BackupUpkeepLoop& operator=(const BackupUpkeepLoop&) = delete;

private:
    void tick();
    void look_after_volumes();

    ApiPump& pump_;
    std::function<void(std::string problem)> on_failure_;
    /// The number of writes in flight. Their callbacks may outlive this object.
    std::shared_ptr<std::atomic<int>> writes_ = std::make_shared<std::atomic<int>>(0);
    /// When each volume's archiving problem is to be notified next.
    std::map<std::string, Instant> notify_at_;
    io::EventLoop loop_{{.name = "backup-upkeep"}};
};

}  // namespace nl::agent
