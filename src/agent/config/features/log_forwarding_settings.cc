#include "agent/config/features/log_forwarding_settings.h"

#include "agent/config/block_reader.h"
#include "agent/config/value_options.h"

#include <algorithm>
#include <array>
#include <utility>

namespace nl::agent {
namespace {

using Type = LogReceiverSettings::Type;

constexpr std::array<std::pair<std::string_view, Type>, 4> kForwardTypes{
    {{"syslog", Type::Syslog},
     {"journald", Type::Journald},
     {"loki", Type::Loki},
     {"otlp", Type::Otlp}}
};
/// In the order of their numbers.
constexpr std::array<std::string_view, 24> kSyslogFacilities{
    "kern",   "user",   "mail",     "daemon", "auth",   "syslog", "lpr",    "news",
    "uucp",   "cron",   "authpriv", "ftp",    "ntp",    "audit",  "alert",  "clock",
    "local0", "local1", "local2",   "local3", "local4", "local5", "local6", "local7"
};
constexpr std::size_t kLogReceiversMax = 16;

void read_log_time(BlockReader& in, std::string_view key, Duration& out) {
    in.time(key, out, {}, kUnlimitedDuration, "is not a duration such as \"30s\" or \"72h\"");
}

std::int64_t read_log_size(
    BlockReader& in, std::string_view key, std::int64_t otherwise, std::int64_t least
) {
    if (!in.has(key)) {
        return otherwise;
    }
    // Invalid and oversized values become negative.
    const auto given = static_cast<std::int64_t>(in.size(key, UINT64_MAX));
    if (given < least) {
        in.refuse("{} must be a size of at least {} bytes, such as \"1GiB\"", key, least);
    }
    return given;
}

StringMap read_text_block(BlockReader& in, std::string_view key) {
    StringMap out;
    const ValueMap inner = in.block(key);
    for (const auto& [name, value] : inner) {
        out[name] = text_option(inner, name);
    }
    return out;
}

/// Parses an address such as "tcp://10.0.0.9:601". Returns "" on success, or else the expected
/// format.
std::string split_receiver_address(std::string address, LogReceiverSettings& out) {
    if (address.empty() && out.type == Type::Syslog) {
        address = "unix:///dev/log";
    } else if (address.empty() && out.type == Type::Journald) {
        address = "unix:///run/systemd/journal/socket";
    }
    const std::size_t colon = address.find("://");
    const std::string scheme = colon == std::string::npos ? "" : address.substr(0, colon);
    const std::string rest = colon == std::string::npos ? "" : address.substr(colon + 3);
    if (out.type == Type::Loki || out.type == Type::Otlp) {
        if ((scheme != "http" && scheme != "https") || rest.empty() || rest.starts_with('/')) {
            return fmt::format("like \"http://10.0.0.9:{}\"", out.type == Type::Loki ? 3100 : 4318);
        }
        const std::size_t slash = rest.find('/');
        out.transport = "http";
        out.address = scheme + "://" + rest.substr(0, slash);
        out.path = slash == std::string::npos || slash + 1 == rest.size()
                       ? out.type == Type::Loki ? "/loki/api/v1/push" : "/v1/logs"
                       : rest.substr(slash);
        return "";
    }
    out.transport = scheme;
    out.address = rest;
    const bool local = scheme == "unix" && rest.starts_with('/');
    const std::size_t port = rest.rfind(':');
    const bool remote = (scheme == "udp" || scheme == "tcp" || scheme == "tls") &&
                        port != std::string::npos && port > 0 && port + 1 < rest.size() &&
                        rest.find_first_not_of("0123456789", port + 1) == std::string::npos;
    if (out.type == Type::Journald && !local) {
        return "a socket's path such as \"unix:///run/systemd/journal/socket\"";
    }
    if (!local && !remote) {
        return "like \"unix:///dev/log\", \"udp://10.0.0.9:514\", \"tcp://10.0.0.9:601\" or "
               "\"tls://10.0.0.9:6514\"";
    }
    return "";
}

/// Reads the destination settings. `what` names the block in errors.
void read_destination(BlockReader& in, const std::string& what, LogReceiverSettings& out) {
    const std::string type = in.text("type");
    const auto known =
        std::ranges::find(kForwardTypes, type, &std::pair<std::string_view, Type>::first);
    if (known == kForwardTypes.end()) {
        in.refuse("{}: type = \"{}\" is unknown: use syslog, journald, loki or otlp", what, type);
        return;
    }
    out.type = known->second;
    const std::string address = in.text("address");
    if (const std::string wanted = split_receiver_address(address, out); !wanted.empty()) {
        in.refuse("{}: address = \"{}\" must be {}", what, address, wanted);
    }
    out.headers = read_text_block(in, "headers");
    out.headers_file = in.text("headers_file");
    out.labels = read_text_block(in, "labels");
    out.ca_file = in.text("ca_file");
    out.cert_file = in.text("cert_file");
    out.key_file = in.text("key_file");
    if (out.cert_file.empty() != out.key_file.empty()) {
        in.refuse("{}: cert_file and key_file must be set together", what);
    }
    if (const std::string name = in.text("facility"); !name.empty()) {
        const auto facility = std::ranges::find(kSyslogFacilities, name);
        if (facility == kSyslogFacilities.end()) {
            in.refuse(
                "{}: facility = \"{}\" is unknown: use user, daemon or local0 to local7", what, name
            );
        }
        out.facility = static_cast<int>(facility - kSyslogFacilities.begin());
    }
}

/// Reads the timing and size settings.
void read_batching(BlockReader& in, const std::string& what, LogReceiverSettings& out) {
    read_log_time(in, "timeout", out.timeout);
    read_log_time(in, "interval", out.interval);
    if (out.timeout < seconds(1) || out.interval < milliseconds(10)) {
        in.refuse("{}: timeout must be at least 1s and interval at least 10ms", what);
    }
    // Typical line size limits of syslog servers and Loki.
    constexpr std::int64_t kSyslogLine = 7 << 10;
    constexpr std::int64_t kOtherLine = 128 << 10;
    constexpr std::int64_t kJournalLine = 48 << 10;
    const std::int64_t usual = out.type == Type::Syslog     ? kSyslogLine
                               : out.type == Type::Journald ? kJournalLine
                                                            : kOtherLine;
    const std::int64_t line = read_log_size(in, "line_size", usual, 256);
    const std::int64_t batch = read_log_size(in, "batch_size", 1 << 20, 4096);
    out.line_bytes = static_cast<std::size_t>(std::min<std::int64_t>(line, 16 << 20));
    out.batch_bytes = static_cast<std::size_t>(std::min<std::int64_t>(batch, 64 << 20));
}

LogReceiverSettings read_forward(BlockReader& logs, const BlockReader::Labelled& forward) {
    BlockReader in(logs, forward.block);
    LogReceiverSettings out;
    out.name = forward.label.empty() ? in.text("type") : forward.label;
    const std::string what = "forward \"" + out.name + "\"";
    in.allow_only(
        {"type",
         "address",
         "headers",
         "headers_file",
         "ca_file",
         "cert_file",
         "key_file",
         "facility",
         "labels",
         "timeout",
         "interval",
         "batch_size",
         "line_size",
         "name"},
        what + " has an unknown key \"",
        "\""
    );
    const bool fits = !out.name.empty() && out.name.size() <= 64 &&
                      out.name.find_first_not_of(
                          "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
                      ) == std::string::npos;
    if (!fits) {
        in.refuse("{}: the name must consist of 1 to 64 letters, digits, - and _", what);
    }
    read_destination(in, what, out);
    read_batching(in, what, out);
    return out;
}

LogSettings read_logs(BlockReader& in) {
    LogSettings out;
    drivers::LogCatalog::Rules& rules = out.rules;
    read_log_time(in, "keep_for", rules.keep_for);
    if (in.has("keep_runs")) {
        rules.keep_runs = in.number("keep_runs", -1);
        if (rules.keep_runs < 0) {
            in.refuse("keep_runs must be a non-negative number");
        }
    }
    rules.keep_bytes = read_log_size(in, "keep_size", rules.keep_bytes, 0);
    rules.unsent_bytes = read_log_size(in, "unsent_size", rules.unsent_bytes, 0);
    const auto has_type = [](const ValueMap& block) { return block.contains("type"); };
    const auto forwards = in.labelled("forward", has_type);
    if (forwards.size() > kLogReceiversMax) {
        in.refuse("at most {} forward blocks are allowed", kLogReceiversMax);
        return out;
    }
    for (const BlockReader::Labelled& forward : forwards) {
        LogReceiverSettings receiver = read_forward(in, forward);
        if (std::ranges::count(out.receivers, receiver.name, &LogReceiverSettings::name) > 0) {
            in.refuse("duplicate forward block \"{}\"", receiver.name);
        }
        out.receivers.push_back(std::move(receiver));
    }
    return out;
}

}  // namespace

Result<LogSettings> log_settings(const ValueMap& logs) {
    BlockReader in("client.logs", logs);
    LogSettings out = read_logs(in);
    NL_TRY_VOID(in.verdict());
    return out;
}

}  // namespace nl::agent
