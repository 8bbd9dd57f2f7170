#include "agent/log_forwarding/log_forwarding_format.h"

#include "base/codec.h"
#include "base/letters.h"
#include "base/strings.h"
#include "io/grpc/batch_queue_wire.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <ctime>
#include <functional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::agent {
namespace {

std::string readable(std::string_view text) {
    return strings::is_utf8(text) ? std::string(text) : io::batch_queue::to_utf8(text);
}

using Label = std::pair<std::string_view, std::string_view>;

/// Returns a line's labels in name order. They reference the arguments.
std::vector<Label> labels_of(const LogSource& source, const LogOrigin& origin) {
    const std::array<Label, 7> own{
        {{"allocation", source.alloc},
         {"group", source.group},
         {"job", source.job},
         {"namespace", source.namespace_},
         {"node", origin.node_name},
         {"stream", source.stream},
         {"task", source.task}}
    };
    std::vector<Label> out;
    out.reserve(own.size() + origin.labels.size());
    out.assign(own.begin(), own.end());
    for (const auto& [name, value] : origin.labels) {
        if (std::ranges::find(own, name, &Label::first) == own.end()) {
            out.emplace_back(name, value);
        }
    }
    std::ranges::sort(out);
    return out;
}

/// Groups lines by source, preserving their order, and calls `each` for every group.
template <class Each>
void for_each_source(std::span<const SourcedLine> lines, const Each& each) {
    std::vector<const SourcedLine*> sorted;
    sorted.reserve(lines.size());
    for (const SourcedLine& line : lines) {
        sorted.push_back(&line);
    }
    const auto source = [](const SourcedLine* line) { return line->source.get(); };
    std::ranges::stable_sort(sorted, std::less<>(), source);
    for (std::span<const SourcedLine* const> rest = sorted; !rest.empty();) {
        const auto end = std::ranges::find_if(rest, [&](const SourcedLine* line) {
            return line->source != rest.front()->source;
        });
        const auto count = static_cast<std::size_t>(end - rest.begin());
        each(*rest.front()->source, rest.first(count));
        rest = rest.subspan(count);
    }
}

// ---- syslog

/// A field of the header: printable ASCII without spaces.
std::string syslog_field(std::string_view text, std::size_t most) {
    std::string out(text.substr(0, most));
    for (char& c : out) {
        c = c > ' ' && c < 0x7f ? c : '_';
    }
    return out.empty() ? "-" : out;
}

int priority(const LogSource& source, int facility) {
    constexpr int kError = 3;
    constexpr int kInfo = 6;
    return facility * 8 + (source.is_error() ? kError : kInfo);
}

void add_parameter(std::string& out, std::string_view name, std::string_view value) {
    out += fmt::format(" {}=\"", name);
    for (const char c : readable(value)) {
        if (c == '"' || c == '\\' || c == ']') {
            out += '\\';
        }
        out += c == '\n' ? ' ' : c;
    }
    out += '"';
}

/// Sanitizes like a header field, and also replaces delimiters.
std::string parameter_name(std::string_view text) {
    std::string out = syslog_field(text, 32);
    for (char& c : out) {
        c = c == '=' || c == ']' || c == '"' ? '_' : c;
    }
    return out;
}

// ---- the journal

void add_field(Bytes& out, std::string_view name, std::string_view value) {
    out += name;
    if (value.find('\n') == std::string_view::npos) {
        out += '=';
    } else {
        out += '\n';
        codec::Writer(out).fixed64(value.size());
    }
    out += value;
    out += '\n';
}

std::string journal_name(std::string_view text) {
    std::string out = "NOMAD_";
    for (const char c : upper_case(text)) {
        out += (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ? c : '_';
    }
    return out.substr(0, 64);
}

// ---- OTLP

/// A minimal protobuf encoder.
class ProtoMessage {
public:
    ProtoMessage() = default;
    ProtoMessage(const ProtoMessage&) = delete;
    ProtoMessage& operator=(const ProtoMessage&) = delete;

    void number(unsigned field, std::uint64_t value) {
        writer_.varint(field << 3U);
        writer_.varint(value);
    }
    void fixed(unsigned field, std::uint64_t value) {
        writer_.varint(field << 3U | 1U);
        writer_.fixed64(value);
    }
    void bytes(unsigned field, BytesView value) {
        writer_.varint(field << 3U | 2U);
        writer_.sized(value);
    }
    void message(unsigned field, const ProtoMessage& value) { bytes(field, value.out_); }
    void attribute(unsigned field, std::string_view key, std::string_view value) {
        ProtoMessage text;
        text.bytes(1, readable(value));
        ProtoMessage pair;
        pair.bytes(1, key);
        pair.message(2, text);
        message(field, pair);
    }
    Bytes take() { return std::move(out_); }

private:
    Bytes out_;
    codec::Writer writer_{out_};
};

}  // namespace

Bytes syslog_message(const SourcedLine& line, const LogOrigin& origin, int facility) {
    const LogSource& source = *line.source;
    // Microseconds: more digits are not allowed.
    std::string out = fmt::format(
        "<{}>1 {} {} {} {} {} [nomad@32473",
        priority(source, facility),
        to_rfc3339(WallTime{line.time.unix_ns / 1000 * 1000}),
        syslog_field(origin.node_name, 255),
        syslog_field(source.task, 48),
        syslog_field(source.alloc, 128),
        syslog_field(source.stream, 32)
    );
    for (const auto& [name, value] : labels_of(source, origin)) {
        add_parameter(out, parameter_name(name), value);
    }
    out += "] ";
    out += line.text;
    return out;
}

Bytes local_syslog_message(const SourcedLine& line, int facility) {
    const std::time_t second = line.time.unix_ns / 1'000'000'000;
    std::tm local{};
    ::localtime_r(&second, &local);
    std::array<char, 32> date{};
    std::strftime(date.data(), date.size(), "%b %e %H:%M:%S", &local);
    return fmt::format(
        "<{}>{} {}: {}",
        priority(*line.source, facility),
        date.data(),
        syslog_field(line.source->task, 128),
        line.text
    );
}

Bytes journal_entry(const SourcedLine& line, const LogOrigin& origin) {
    Bytes out;
    add_field(out, "MESSAGE", line.text);
    add_field(out, "PRIORITY", line.source->is_error() ? "3" : "6");
    add_field(out, "SYSLOG_IDENTIFIER", line.source->task);
    add_field(out, "SYSLOG_TIMESTAMP", to_rfc3339(WallTime{line.time.unix_ns / 1000 * 1000}));
    for (const auto& [name, value] : labels_of(*line.source, origin)) {
        add_field(out, journal_name(name), value);
    }
    return out;
}

Bytes loki_request(std::span<const SourcedLine> lines, const LogOrigin& origin, bool has_metadata) {
    std::string out = "{\"streams\":[";
    for_each_source(lines, [&](const LogSource& source, std::span<const SourcedLine* const> own) {
        out += out.back() == '[' ? "{\"stream\":{" : ",{\"stream\":{";
        for (const auto& [name, value] : labels_of(source, origin)) {
            if (has_metadata && name == "allocation") {
                continue;
            }
            out += out.back() == '{' ? "" : ",";
            wire::append_json_string(out, name);
            out += ':';
            wire::append_json_string(out, value);
        }
        out += "},\"values\":[";
        for (const SourcedLine* line : own) {
            out += out.back() == '[' ? "[\"" : ",[\"";
            fmt::format_to(std::back_inserter(out), "{}\",", line->time.unix_ns);
            wire::append_json_string(out, line->text);
            if (has_metadata) {
                fmt::format_to(std::back_inserter(out), R"(,{{"allocation":"{}"}})", source.alloc);
            }
            out += ']';
        }
        out += "]}";
    });
    out += "]}";
    return out;
}

Bytes otlp_request(std::span<const SourcedLine> lines, const LogOrigin& origin) {
    static_assert(std::endian::native == std::endian::little);
    constexpr std::uint64_t kInfo = 9;
    constexpr std::uint64_t kError = 17;
    ProtoMessage request;
    for_each_source(lines, [&](const LogSource& source, std::span<const SourcedLine* const> own) {
        ProtoMessage resource;
        resource.attribute(1, "service.name", source.job);
        resource.attribute(1, "service.instance.id", source.alloc);
        resource.attribute(1, "host.name", origin.node_name);
        resource.attribute(1, "nomad.node.id", origin.node);
        for (const auto& [name, value] : labels_of(source, origin)) {
            const std::string key(name);
            resource.attribute(1, origin.labels.contains(key) ? key : "nomad." + key, value);
        }
        ProtoMessage scope;
        scope.bytes(1, "nomad-lite");
        ProtoMessage records;
        records.message(1, scope);
        for (const SourcedLine* line : own) {
            ProtoMessage text;
            text.bytes(1, readable(line->text));
            ProtoMessage record;
            record.fixed(1, static_cast<std::uint64_t>(line->time.unix_ns));
            record.number(2, source.is_error() ? kError : kInfo);
            record.message(5, text);
            record.fixed(11, static_cast<std::uint64_t>(line->time.unix_ns));
            records.message(2, record);
        }
        ProtoMessage of_resource;
        of_resource.message(1, resource);
        of_resource.message(2, records);
        request.message(1, of_resource);
    });
    return request.take();
}

}  // namespace nl::agent
