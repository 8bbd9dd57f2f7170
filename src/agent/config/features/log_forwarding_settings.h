#pragma once
// The parsed client { logs } block: log retention and forwarding.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"
#include "drivers/logs/logs_catalog.h"

#include <cstddef>
#include <string>
#include <vector>

namespace nl::agent {

/// One `forward` block.
struct LogReceiverSettings {
    enum class Type : unsigned char { Syslog, Journald, Loki, Otlp };

    std::string name;
    Type type{};
    /// The receiver's transport and address. For sockets, "unix", "udp", "tcp" or "tls" with a path
    /// or host:port. For HTTP, "http" with the URL minus its path.
    std::string transport;
    std::string address;
    /// The HTTP request path.
    std::string path;
    StringMap headers;
    /// A file of additional "Name: value" headers, read for each request.
    std::string headers_file;
    std::string ca_file;
    std::string cert_file;
    std::string key_file;
    /// The syslog facility, from 0 to 23.
    int facility{1};
    /// Labels that every line gets, besides those of its task.
    StringMap labels;
    Duration timeout = seconds(10);
    /// The poll interval for new lines.
    Duration interval = seconds(1);
    /// The maximum bytes of log lines per request.
    std::size_t batch_bytes = std::size_t{1} << 20;
    /// The maximum size of a forwarded log line in bytes. Longer lines are split.
    std::size_t line_bytes = std::size_t{64} << 10;

    friend bool operator==(const LogReceiverSettings&, const LogReceiverSettings&) = default;
};

struct LogSettings {
    drivers::LogCatalog::Rules rules;
    std::vector<LogReceiverSettings> receivers;
};

/// Parses the client { logs } block. Errors: InvalidArgument, naming the setting.
Result<LogSettings> log_settings(const ValueMap& logs);

}  // namespace nl::agent
