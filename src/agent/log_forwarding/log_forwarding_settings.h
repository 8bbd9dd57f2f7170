#pragma once
// The block client { logs } of the configuration as values: how long logs stay, and which receivers
// their lines go to.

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
    /// Sockets: "unix", "udp", "tcp" or "tls", and a path or host:port. HTTP: "http" and the whole
    /// address without a path.
    std::string transport;
    std::string address;
    /// HTTP: where requests go.
    std::string path;
    StringMap headers;
    /// A file with more of them, "Name: value" a line; read for each request.
    std::string headers_file;
    std::string ca_file;
    std::string cert_file;
    std::string key_file;
    /// Syslog: 0 to 23.
    int facility{1};
    /// Labels that every line gets, besides those of its task.
    StringMap labels;
    Duration timeout = seconds(10);
    /// How often new lines are looked for.
    Duration interval = seconds(1);
    /// Bytes of lines in a request at most.
    std::size_t batch_bytes = std::size_t{1} << 20;
    /// Longer lines are sent in pieces of that size.
    std::size_t line_bytes = std::size_t{64} << 10;

    friend bool operator==(const LogReceiverSettings&, const LogReceiverSettings&) = default;
};

struct LogSettings {
    drivers::LogCatalog::Rules rules;
    std::vector<LogReceiverSettings> receivers;
};

/// Errors: InvalidArgument, naming the setting.
Result<LogSettings> log_settings(const ValueMap& logs);
/// What the block may hold.
std::vector<std::string> log_keys();

}  // namespace nl::agent
