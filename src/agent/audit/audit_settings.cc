#include "agent/audit/audit_settings.h"

#include "agent/config/value_options.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <string_view>
#include <utility>

namespace nl::agent {
namespace {

constexpr std::array<std::string_view, 8> kSinkKeys{
    "type",
    "format",
    "delivery_guarantee",
    "path",
    "mode",
    "rotate_bytes",
    "rotate_duration",
    "rotate_max_files"
};
constexpr std::array<std::string_view, 4> kFilterKeys{"type", "endpoints", "stages", "operations"};
constexpr std::array<std::string_view, 3> kStages{"*", "OperationReceived", "OperationComplete"};

struct Labelled {
    std::string name;
    ValueMap block;
};

/// `sink "audit" { ... }` is a map of maps; JSON may have lists at each step, and leave the name
/// out.
void add_blocks(const Value& value, const std::string& name, std::vector<Labelled>& out) {
    if (const Value::List* list = value.as_list()) {
        for (const Value& item : *list) {
            add_blocks(item, name, out);
        }
        return;
    }
    const Value::Map* map = value.as_map();
    if (map == nullptr) {
        return;
    }
    const bool named =
        name.empty() && !map->empty() && std::ranges::all_of(*map, [](const auto& member) {
            const Value::List* list = member.second.as_list();
            return member.second.as_map() != nullptr ||
                   (list != nullptr && !list->empty() && list->front().as_map() != nullptr);
        });
    if (!named) {
        out.push_back({name, *map});
        return;
    }
    for (const auto& [label, inner] : *map) {
        add_blocks(inner, label, out);
    }
}

std::vector<Labelled> blocks_of(const ValueMap& audit, std::string_view key) {
    std::vector<Labelled> out;
    if (const auto found = audit.find(key); found != audit.end()) {
        add_blocks(found->second, "", out);
    }
    return out;
}

template <std::size_t N>
Result<void> check_keys(
    const Labelled& one, std::string_view what, const std::array<std::string_view, N>& known
) {
    for (const auto& [key, value] : one.block) {
        if (std::ranges::find(known, key) == known.end()) {
            return fail(
                ErrorCode::InvalidArgument,
                "audit: {} \"{}\" has an unknown key \"{}\"; there are {}",
                what,
                one.name,
                key,
                fmt::join(known, ", ")
            );
        }
    }
    return {};
}

/// The value of a key that takes one of a few words; the first of them where it is not given.
template <std::size_t N>
Result<std::string> word(
    const Labelled& one, std::string_view key, const std::array<std::string_view, N>& known
) {
    const std::string given = text_option(one.block, key);
    if (given.empty()) {
        return std::string(known.front());
    }
    if (std::ranges::find(known, given) == known.end()) {
        return fail(
            ErrorCode::InvalidArgument,
            "audit: {} = \"{}\" is unknown: use {}",
            key,
            given,
            fmt::join(known, " or ")
        );
    }
    return given;
}

/// A number from 0 on, or a size ("100MB"); 0 where it is not given.
Result<std::int64_t> limit(const Labelled& sink, std::string_view key) {
    const auto given = sink.block.find(key);
    if (given == sink.block.end()) {
        return 0;
    }
    const std::string* text = given->second.as_string();
    const auto size = text == nullptr ? std::nullopt : parse_size(*text);
    const std::int64_t value =
        size ? static_cast<std::int64_t>(*size) : number_option(sink.block, key, -1);
    if (value < 0) {
        return fail(ErrorCode::InvalidArgument, "audit: {} must be a number from 0 on", key);
    }
    return value;
}

Result<void> read_socket(const std::string& address, AuditSettings& out) {
    constexpr std::string_view kUnix = "unix://";
    constexpr std::string_view kTcp = "tcp://";
    if (address.starts_with(kUnix) && address.size() > kUnix.size()) {
        out.kind = AuditSettings::Kind::Unix;
        out.path = address.substr(kUnix.size());
        return {};
    }
    if (address.starts_with(kTcp) && address.rfind(':') > kTcp.size()) {
        out.kind = AuditSettings::Kind::Tcp;
        out.path = address.substr(kTcp.size());
        return {};
    }
    return fail(
        ErrorCode::InvalidArgument,
        "audit: path = \"{}\" is no socket: use unix:///run/audit.sock or tcp://10.0.0.9:6514",
        address
    );
}

Result<void> read_sink(const Labelled& sink, AuditSettings& out) {
    NL_TRY_VOID(check_keys(sink, "sink", kSinkKeys));
    NL_TRY_VOID(word(sink, "format", std::array<std::string_view, 1>{"json"}));
    NL_TRY(
        const std::string guarantee,
        word(sink, "delivery_guarantee", std::array<std::string_view, 2>{"enforced", "best-effort"})
    );
    out.enforced = guarantee == "enforced";
    NL_TRY(
        const std::string type,
        word(sink, "type", std::array<std::string_view, 2>{"file", "socket"})
    );
    if (type == "socket") {
        return read_socket(text_option(sink.block, "path"), out);
    }
    if (const std::string path = text_option(sink.block, "path"); !path.empty()) {
        if (!path.starts_with('/')) {
            return fail(
                ErrorCode::InvalidArgument, "audit: path must be absolute, not \"{}\"", path
            );
        }
        // A folder gets the usual name.
        out.path = path.ends_with('/') ? path + "audit.log" : path;
    }
    if (const std::string mode = text_option(sink.block, "mode"); !mode.empty()) {
        const char* const end = mode.data() + mode.size();
        const auto [last, failed] = std::from_chars(mode.data(), end, out.mode, 8);
        if (failed != std::errc() || last != end || out.mode > 0777) {
            return fail(
                ErrorCode::InvalidArgument,
                "audit: mode = \"{}\" are no permissions, such as \"0600\"",
                mode
            );
        }
    }
    if (const std::string age = text_option(sink.block, "rotate_duration"); !age.empty()) {
        const auto parsed = parse_duration(age);
        if (!parsed || parsed->ns < 0) {
            return fail(
                ErrorCode::InvalidArgument,
                "audit: rotate_duration = \"{}\" is no duration, such as \"24h\"",
                age
            );
        }
        out.rotate_duration = *parsed;
    }
    NL_TRY(out.rotate_bytes, limit(sink, "rotate_bytes"));
    NL_TRY(out.rotate_max_files, limit(sink, "rotate_max_files"));
    return {};
}

Result<audit::Filter> read_filter(const Labelled& one) {
    NL_TRY_VOID(check_keys(one, "filter", kFilterKeys));
    NL_TRY_VOID(word(one, "type", std::array<std::string_view, 1>{"HTTPEvent"}));
    audit::Filter out;
    out.name = one.name;
    out.endpoints = list_option(one.block, "endpoints").value_or(std::vector<std::string>{});
    out.stages = list_option(one.block, "stages").value_or(std::vector<std::string>{});
    out.operations = list_option(one.block, "operations").value_or(std::vector<std::string>{});
    for (const std::string& stage : out.stages) {
        if (std::ranges::find(kStages, stage) == kStages.end()) {
            return fail(
                ErrorCode::InvalidArgument,
                "audit: filter \"{}\": there is no stage \"{}\": use {}",
                one.name,
                stage,
                fmt::join(kStages, " or ")
            );
        }
    }
    if (out.endpoints.empty() || out.stages.empty() || out.operations.empty()) {
        return fail(
            ErrorCode::InvalidArgument,
            "audit: filter \"{}\" leaves nothing out: it needs endpoints, stages and operations",
            one.name
        );
    }
    return out;
}

}  // namespace

Result<std::optional<AuditSettings>> audit_settings(const Config& config) {
    AuditSettings out;
    const std::vector<Labelled> sinks = blocks_of(config.audit, "sink");
    if (sinks.size() > 1) {
        return fail(
            ErrorCode::InvalidArgument,
            "audit: {} sinks are given, and one is allowed",
            sinks.size()
        );
    }
    if (!sinks.empty()) {
        NL_TRY_VOID(read_sink(sinks.front(), out));
    }
    for (const Labelled& one : blocks_of(config.audit, "filter")) {
        NL_TRY(audit::Filter filter, read_filter(one));
        out.filters.push_back(std::move(filter));
    }
    if (!flag_option(config.audit, "enabled", false)) {
        return std::nullopt;
    }
    if (out.path.empty()) {
        if (config.data_dir.value_or("").empty()) {
            return fail(
                ErrorCode::InvalidArgument, "audit: without a data_dir the sink's path must be set"
            );
        }
        out.path = *config.data_dir + "/audit/audit.log";
    }
    return out;
}

std::vector<std::string_view> audit_keys() {
    return {"enabled", "sink", "filter"};
}

}  // namespace nl::agent
