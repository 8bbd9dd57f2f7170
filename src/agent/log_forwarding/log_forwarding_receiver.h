#pragma once
// Who takes lines of tasks: a syslog server, the journal, Loki or an OpenTelemetry collector. One
// object for each, used by one thread; it keeps its connection while that works.

#include "agent/log_forwarding/log_forwarding_format.h"
#include "agent/log_forwarding/log_forwarding_settings.h"
#include "base/time.h"
#include "request/request.h"

#include <cstddef>
#include <memory>
#include <span>
#include <string>

namespace nl::agent {

/// What became of some lines.
struct LogDelivery {
    enum class Outcome : unsigned char {
        /// All were taken.
        Taken,
        /// The receiver answers, and will never take these.
        Refused,
        /// It takes nothing just now.
        Away
    };
    Outcome outcome = Outcome::Taken;
    /// Of those that were taken: how many the receiver has thrown away for good.
    std::size_t dropped = 0;
    /// Of those that were not all taken: how many were, from the first on.
    std::size_t taken = 0;
    std::string why{};
    /// When the receiver wants to be asked again, if it says so.
    Duration wait{};
};

class LogReceiver {
public:
    LogReceiver() = default;
    LogReceiver(const LogReceiver&) = delete;
    LogReceiver& operator=(const LogReceiver&) = delete;
    virtual ~LogReceiver() = default;

    /// Blocks for the time that the settings allow.
    virtual LogDelivery send(std::span<const SourcedLine> lines) = 0;
};

/// What became of `count` lines by the answer of a Loki or a collector.
/// Sources: Loki HTTP API, "Ingest logs"; telemetry/traces/otlp_answer.h.
LogDelivery read_log_answer(
    LogReceiverSettings::Type type, const request::Response& answer, std::size_t count, WallTime now
);

std::unique_ptr<LogReceiver> make_log_receiver(
    const LogReceiverSettings& settings, LogOrigin origin
);

}  // namespace nl::agent
