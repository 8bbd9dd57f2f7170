#pragma once
// The trace that a command belongs to. Its requests carry it to the servers: that of the caller's
// TRACEPARENT, and where OpenTelemetry's variables name a collector, commands that start tasks are
// steps of their own.

#include "cli/environment.h"
#include "telemetry/traces/tracer.h"

#include <optional>
#include <string>

namespace nl::cli {

class CommandTrace {
public:
    CommandTrace(const Environment& environment, const std::string& command);
    CommandTrace(const CommandTrace&) = delete;
    CommandTrace& operator=(const CommandTrace&) = delete;
    ~CommandTrace();

    /// The command's exit code, which is returned.
    int ended(int code);

private:
    telemetry::Step step_;
    std::optional<telemetry::TraceScope> scope_;
};

}  // namespace nl::cli
