#pragma once
// Pure encoders of task log lines for each receiver type. Sources: RFC 5424 and RFC 3164 (syslog);
// systemd, "Native Journal Protocol"; Loki HTTP API, "Push log entries"; OpenTelemetry protocol 1.x
// (opentelemetry/proto/logs/v1, collector/logs/v1).

#include "base/bytes.h"
#include "base/time.h"
#include "base/value.h"

#include <memory>
#include <span>
#include <string>

namespace nl::agent {

/// Identifies the task stream that produced a line.
struct LogSource {
    std::string namespace_;
    std::string job;
    std::string group;
    std::string task;
    std::string alloc;
    /// The name of the output stream: "stdout" or "stderr".
    std::string stream;
    bool is_error() const { return stream == "stderr"; }
};
/// The node that produced a line, and the configured labels.
struct LogOrigin {
    std::string node;
    std::string node_name;
    StringMap labels;
};
struct SourcedLine {
    std::shared_ptr<const LogSource> source;
    std::string text;
    WallTime time;
};

/// Encodes a line as an RFC 5424 syslog message. `facility` is 0 to 23. Standard error has the
/// severity `err`, standard output `info`.
Bytes syslog_message(const SourcedLine& line, const LogOrigin& origin, int facility);
/// Encodes a line in the RFC 3164 format that local syslog sockets require: local time, the task as
/// the tag, and no labels.
Bytes local_syslog_message(const SourcedLine& line, int facility);
Bytes journal_entry(const SourcedLine& line, const LogOrigin& origin);
/// Loki limits the number of streams, so the allocation is structured metadata if it takes that.
Bytes loki_request(std::span<const SourcedLine> lines, const LogOrigin& origin, bool has_metadata);
Bytes otlp_request(std::span<const SourcedLine> lines, const LogOrigin& origin);

}  // namespace nl::agent
