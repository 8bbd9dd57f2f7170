#pragma once
// Records whether Docker sent a batch container its stop signal, after which exit code 0 does not
// mean that the work is done. Docker keeps that fact only in memory, and a shutdown stops the agent
// first, so a small process follows the container's events. The methods block.

#include "drivers/connection/http.h"

#include <cstdint>
#include <string>

namespace nl::drivers {

/// Returns the number of the stop signal of an inspected container.
std::int64_t stop_signal_of(const Value& container);

class StopRecord {
public:
    /// `directory` is the task's own below that of the driver.
    explicit StopRecord(std::string directory) : directory_(std::move(directory)) {}

    /// Starts the process, unless it is running, the container is not, or the engine is
    /// unreachable.
    Result<void> follow(
        const EngineClient& engine, const std::string& container, std::int64_t signal
    ) const;
    /// Call it before the agent itself sends the stop signal.
    void note_own_signal() const;
    /// Call it after the container has exited. It waits up to two seconds for the last events.
    bool was_stopped_by_engine() const;

private:
    std::string path() const { return directory_ + "/stop-signals"; }

    std::string directory_;
};

}  // namespace nl::drivers
