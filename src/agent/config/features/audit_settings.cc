#include "agent/config/features/audit_settings.h"

#include "agent/config/block_reader.h"

#include <algorithm>
#include <charconv>

namespace nl::agent {
namespace {

/// Returns true if the map is a block body, as opposed to a map from labels to blocks.
bool holds_audit_settings(const ValueMap& map) {
    return map.empty() || !std::ranges::all_of(map, [](const auto& member) {
               const Value::List* list = member.second.as_list();
               return member.second.as_map() != nullptr ||
                      (list != nullptr && !list->empty() && list->front().as_map() != nullptr);
           });
}

/// Reads a non-negative number or a size ("100MB"). Returns 0 if unset.
std::int64_t read_rotation_limit(BlockReader& in, std::string_view key) {
    const auto limit = static_cast<std::int64_t>(in.has(key) ? in.size(key, UINT64_MAX) : 0);
    if (limit < 0) {
        in.refuse("{} must be a non-negative number", key);
    }
    return limit;
}

void read_socket_sink(BlockReader& in, AuditSettings& out) {
    constexpr std::string_view kUnix = "unix://";
    constexpr std::string_view kTcp = "tcp://";
    const std::string address = in.text("path");
    if (address.starts_with(kUnix) && address.size() > kUnix.size()) {
        out.kind = AuditSettings::Kind::Unix;
        out.path = address.substr(kUnix.size());
    } else if (address.starts_with(kTcp) && address.rfind(':') > kTcp.size()) {
        out.kind = AuditSettings::Kind::Tcp;
        out.path = address.substr(kTcp.size());
    } else {
        in.reject_value(
            "path", "is not a socket address: use unix:///run/audit.sock or tcp://10.0.0.9:6514"
        );
    }
}

void read_file_sink(BlockReader& in, AuditSettings& out) {
    if (const std::string path = in.text("path"); !path.empty()) {
        if (!path.starts_with('/')) {
            in.refuse("path must be absolute, not \"{}\"", path);
        }
        // Append the default file name to a directory.
        out.path = path.ends_with('/') ? path + "audit.log" : path;
    }
    if (const std::string mode = in.text("mode"); !mode.empty()) {
        const char* const end = mode.data() + mode.size();
        const auto [last, failed] = std::from_chars(mode.data(), end, out.mode, 8);
        if (failed != std::errc() || last != end || out.mode > 0777) {
            in.reject_value("mode", "is not a file mode such as \"0600\"");
        }
    }
    if (!in.text("rotate_duration").empty()) {
        in.time(
            "rotate_duration",
            out.rotate_duration,
            {},
            kUnlimitedDuration,
            "is not a duration such as \"24h\""
        );
    }
    out.rotate_bytes = read_rotation_limit(in, "rotate_bytes");
    out.rotate_max_files = read_rotation_limit(in, "rotate_max_files");
}

void read_sink(BlockReader& audit, const BlockReader::Labelled& sink, AuditSettings& out) {
    BlockReader in(audit, sink.block);
    in.allow_only(
        {"type",
         "format",
         "delivery_guarantee",
         "path",
         "mode",
         "rotate_bytes",
         "rotate_duration",
         "rotate_max_files"},
        "sink \"" + sink.label + "\" has an unknown key \"",
        "\""
    );
    in.word("format", {"json"});
    out.enforced = in.word("delivery_guarantee", {"enforced", "best-effort"}) == "enforced";
    if (in.word("type", {"file", "socket"}) == "socket") {
        read_socket_sink(in, out);
    } else {
        read_file_sink(in, out);
    }
}

audit::Filter read_filter(BlockReader& audit, const BlockReader::Labelled& filter) {
    BlockReader in(audit, filter.block);
    const std::string what = "filter \"" + filter.label + "\"";
    in.allow_only(
        {"type", "endpoints", "stages", "operations"}, what + " has an unknown key \"", "\""
    );
    in.word("type", {"HTTPEvent"});
    audit::Filter out;
    out.name = filter.label;
    out.endpoints = in.list("endpoints");
    out.stages = in.list("stages");
    out.operations = in.list("operations");
    const Words stages{"*", "OperationReceived", "OperationComplete"};
    for (const std::string& stage : out.stages) {
        if (std::ranges::find(stages, stage) == stages.end()) {
            in.refuse(
                "{}: unknown stage \"{}\": use {}", what, stage, join_choices(stages, " or ")
            );
        }
    }
    if (out.endpoints.empty() || out.stages.empty() || out.operations.empty()) {
        in.refuse("{} matches nothing: set endpoints, stages and operations", what);
    }
    return out;
}

/// Parses the block, validating it even if it is disabled.
std::optional<AuditSettings> read_audit(BlockReader& in) {
    AuditSettings out;
    const bool enabled = in.flag("enabled", false);
    const auto sinks = in.labelled("sink", holds_audit_settings);
    if (sinks.size() > 1) {
        in.refuse("{} sinks are configured, but only one is allowed", sinks.size());
    }
    if (!sinks.empty()) {
        read_sink(in, sinks.front(), out);
    }
    for (const BlockReader::Labelled& filter : in.labelled("filter", holds_audit_settings)) {
        out.filters.push_back(read_filter(in, filter));
    }
    return enabled ? std::optional(std::move(out)) : std::nullopt;
}

}  // namespace

Result<std::optional<AuditSettings>> audit_settings(const Config& config) {
    BlockReader in("audit", config.audit);
    std::optional<AuditSettings> out = read_audit(in);
    if (out && out->path.empty()) {
        const std::string data_dir = config.data_dir.value_or("");
        if (data_dir.empty()) {
            in.refuse("the sink's path is required when data_dir is not set");
        }
        out->path = data_dir + "/audit/audit.log";
    }
    NL_TRY_VOID(in.verdict());
    return out;
}

}  // namespace nl::agent
