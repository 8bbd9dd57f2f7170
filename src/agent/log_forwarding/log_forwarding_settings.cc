#include "agent/log_forwarding/log_forwarding_settings.h"

#include "agent/config/value_options.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

namespace nl::agent {
namespace {

using Type = LogReceiverSettings::Type;

constexpr std::array<std::string_view, 14> kForwardKeys{
    "type",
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
    "name"
};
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

struct ForwardBlock {
    std::string name;
    ValueMap block;
};

/// `forward "central" { ... }` is a map of maps; JSON may have lists at each step.
void add_forwards(const Value& value, const std::string& name, std::vector<ForwardBlock>& out) {
    if (const Value::List* list = value.as_list()) {
        for (const Value& item : *list) {
            add_forwards(item, name, out);
        }
        return;
    }
    const Value::Map* map = value.as_map();
    if (map == nullptr) {
        return;
    }
    // A block without a name has its settings at once.
    if (!name.empty() || map->contains("type")) {
        out.push_back({name.empty() ? text_option(*map, "type") : name, *map});
        return;
    }
    for (const auto& [label, inner] : *map) {
        add_forwards(inner, label, out);
    }
}

template <class... Args>
std::unexpected<Error> wrong_setting(fmt::format_string<Args...> text, Args&&... args) {
    return std::unexpected(Error{
        ErrorCode::InvalidArgument, "client.logs: " + fmt::format(text, std::forward<Args>(args)...)
    });
}

Result<Duration> log_time(const ValueMap& block, std::string_view key, Duration otherwise) {
    const std::string text = text_option(block, key);
    if (!block.contains(key)) {
        return otherwise;
    }
    const auto given = parse_duration(text);
    if (!given || given->ns < 0) {
        return wrong_setting("{} = \"{}\" is no time such as \"30s\" or \"72h\"", key, text);
    }
    return *given;
}

Result<std::int64_t> log_size(
    const ValueMap& block, std::string_view key, std::int64_t otherwise, std::int64_t least
) {
    if (!block.contains(key)) {
        return otherwise;
    }
    constexpr std::uint64_t kNone = UINT64_MAX;
    const std::uint64_t given = size_option(block, key, kNone);
    if (given == kNone || given > INT64_MAX || static_cast<std::int64_t>(given) < least) {
        return wrong_setting("{} must be a size from {} bytes on, such as \"1GiB\"", key, least);
    }
    return static_cast<std::int64_t>(given);
}

StringMap text_block(const ValueMap& block, std::string_view key) {
    StringMap out;
    const ValueMap inner = block_option(block, key);
    for (const auto& [name, value] : inner) {
        out[name] = text_option(inner, name);
    }
    return out;
}

/// Splits "tcp://10.0.0.9:601" as the type takes it.
Result<void> read_address(const std::string& given, LogReceiverSettings& out) {
    std::string address = given;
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
            return wrong_setting(
                "forward \"{}\": address = \"{}\" must be like \"http://10.0.0.9:{}\"",
                out.name,
                given,
                out.type == Type::Loki ? 3100 : 4318
            );
        }
        const std::size_t slash = rest.find('/');
        out.transport = "http";
        out.address = scheme + "://" + rest.substr(0, slash);
        out.path = slash == std::string::npos || slash + 1 == rest.size()
                       ? out.type == Type::Loki ? "/loki/api/v1/push" : "/v1/logs"
                       : rest.substr(slash);
        return {};
    }
    out.transport = scheme;
    out.address = rest;
    const bool local = scheme == "unix" && rest.starts_with('/');
    const std::size_t port = rest.rfind(':');
    const bool remote = (scheme == "udp" || scheme == "tcp" || scheme == "tls") &&
                        port != std::string::npos && port > 0 && port + 1 < rest.size() &&
                        rest.find_first_not_of("0123456789", port + 1) == std::string::npos;
    if (out.type == Type::Journald && !local) {
        return wrong_setting(
            "forward \"{}\": address = \"{}\" must be a socket's path such as "
            "\"unix:///run/systemd/journal/socket\"",
            out.name,
            given
        );
    }
    if (!local && !remote) {
        return wrong_setting(
            "forward \"{}\": address = \"{}\" must be like \"unix:///dev/log\", "
            "\"udp://10.0.0.9:514\", \"tcp://10.0.0.9:601\" or \"tls://10.0.0.9:6514\"",
            out.name,
            given
        );
    }
    return {};
}

Result<LogReceiverSettings> read_forward(const ForwardBlock& one) {
    for (const auto& [key, value] : one.block) {
        if (std::ranges::find(kForwardKeys, key) == kForwardKeys.end()) {
            return wrong_setting(
                "forward \"{}\" has an unknown key \"{}\"; there are {}",
                one.name,
                key,
                fmt::join(kForwardKeys, ", ")
            );
        }
    }
    LogReceiverSettings out;
    out.name = one.name;
    const bool fits = !one.name.empty() && one.name.size() <= 64 &&
                      one.name.find_first_not_of(
                          "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
                      ) == std::string::npos;
    if (!fits) {
        return wrong_setting(
            "forward \"{}\": a name has up to 64 letters, digits, - and _", one.name
        );
    }
    const std::string type = text_option(one.block, "type");
    const auto known =
        std::ranges::find(kForwardTypes, type, &std::pair<std::string_view, Type>::first);
    if (known == kForwardTypes.end()) {
        return wrong_setting(
            "forward \"{}\": type = \"{}\" is unknown: use syslog, journald, loki or otlp",
            one.name,
            type
        );
    }
    out.type = known->second;
    NL_TRY_VOID(read_address(text_option(one.block, "address"), out));
    out.headers = text_block(one.block, "headers");
    out.headers_file = text_option(one.block, "headers_file");
    out.labels = text_block(one.block, "labels");
    out.ca_file = text_option(one.block, "ca_file");
    out.cert_file = text_option(one.block, "cert_file");
    out.key_file = text_option(one.block, "key_file");
    if (out.cert_file.empty() != out.key_file.empty()) {
        return wrong_setting("forward \"{}\": cert_file and key_file go together", one.name);
    }
    if (const std::string name = text_option(one.block, "facility"); !name.empty()) {
        const auto facility = std::ranges::find(kSyslogFacilities, name);
        if (facility == kSyslogFacilities.end()) {
            return wrong_setting(
                "forward \"{}\": facility = \"{}\" is unknown: use user, daemon or local0 to "
                "local7",
                one.name,
                name
            );
        }
        out.facility = static_cast<int>(facility - kSyslogFacilities.begin());
    }
    NL_TRY(out.timeout, log_time(one.block, "timeout", out.timeout));
    NL_TRY(out.interval, log_time(one.block, "interval", out.interval));
    if (out.timeout < seconds(1) || out.interval < milliseconds(10)) {
        return wrong_setting(
            "forward \"{}\": timeout must be 1s at least, and interval 10ms", one.name
        );
    }
    // What most syslog servers take of a message, and what Loki takes of a line.
    constexpr std::int64_t kSyslogLine = 7 << 10;
    constexpr std::int64_t kOtherLine = 128 << 10;
    constexpr std::int64_t kJournalLine = 48 << 10;
    NL_TRY(
        const std::int64_t line,
        log_size(
            one.block,
            "line_size",
            out.type == Type::Syslog     ? kSyslogLine
            : out.type == Type::Journald ? kJournalLine
                                         : kOtherLine,
            256
        )
    );
    NL_TRY(const std::int64_t batch, log_size(one.block, "batch_size", 1 << 20, 4096));
    out.line_bytes = static_cast<std::size_t>(std::min<std::int64_t>(line, 16 << 20));
    out.batch_bytes = static_cast<std::size_t>(std::min<std::int64_t>(batch, 64 << 20));
    return out;
}

}  // namespace

Result<LogSettings> log_settings(const ValueMap& logs) {
    LogSettings out;
    drivers::LogCatalog::Rules& rules = out.rules;
    NL_TRY(rules.keep_for, log_time(logs, "keep_for", rules.keep_for));
    if (logs.contains("keep_runs")) {
        rules.keep_runs = number_option(logs, "keep_runs", -1);
        if (rules.keep_runs < 0) {
            return wrong_setting("keep_runs must be a number from 0 on");
        }
    }
    NL_TRY(rules.keep_bytes, log_size(logs, "keep_size", rules.keep_bytes, 0));
    NL_TRY(rules.unsent_bytes, log_size(logs, "unsent_size", rules.unsent_bytes, 0));
    std::vector<ForwardBlock> blocks;
    if (const auto found = logs.find("forward"); found != logs.end()) {
        add_forwards(found->second, "", blocks);
    }
    if (blocks.size() > kLogReceiversMax) {
        return wrong_setting("there may be {} forward blocks at most", kLogReceiversMax);
    }
    std::set<std::string> names;
    for (const ForwardBlock& one : blocks) {
        NL_TRY(LogReceiverSettings receiver, read_forward(one));
        if (!names.insert(receiver.name).second) {
            return wrong_setting("two forward blocks are called \"{}\"", receiver.name);
        }
        out.receivers.push_back(std::move(receiver));
    }
    return out;
}

std::vector<std::string_view> log_keys() {
    return {"keep_for", "keep_runs", "keep_size", "unsent_size", "forward"};
}

}  // namespace nl::agent
