#pragma once
// Notices when an engine has withheld a part of a container's output, which it never says itself.
// It runs on the thread that reads the log.

#include "drivers/engine/driver.h"
#include "drivers/engine/logs.h"

#include <optional>
#include <string>

namespace nl::drivers {

class LogAudit {
public:
    struct Container {
        std::string id;
        bool has_terminal{};
        /// The size of all of the task's log files, and of each of Docker's.
        std::int64_t allowance_bytes{};
    };
    /// All references must outlive it. Create it before the sink is fed.
    LogAudit(
        const EngineClient& engine,
        Engine kind,
        Container container,
        LogSink& sink,
        EngineCancel& cancel
    );

    /// Each returns the message for the log and for the task's events, or "". A loss is reported at
    /// most once a minute.
    std::string after_batch();
    std::string at_end();

private:
    /// Returns true, once, if the output from before the first read fills one of Docker's files.
    /// Docker has then rotated its log, and may have deleted the start.
    bool take_full_backlog();
    /// Returns the start of the container's whole log, or nothing if the engine fails.
    std::optional<std::string> read_log(std::size_t bytes_max) const;

    const EngineClient* engine_;
    Engine kind_;
    Container container_;
    LogSink* sink_;
    EngineCancel* cancel_;
    bool has_whole_log_;
    /// The sink has nothing yet that the container wrote after the first read.
    bool is_in_backlog_;
    std::optional<WallTime> first_read_at_;
    /// How much of Docker's files the sink had read at the last check.
    std::int64_t checked_bytes_{};
    std::optional<Instant> reported_at_;
};

}  // namespace nl::drivers
