#pragma once
// One step of a trace, and the form in which collectors take many of them. Source: OpenTelemetry
// protocol 1.x (opentelemetry/proto/trace/v1, collector/trace/v1), in protobuf's binary form.

#include "base/bytes.h"
#include "base/time.h"
#include "base/value.h"
#include "telemetry/traces/trace_context.h"

#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace nl::telemetry {

/// Numbers of the protocol.
enum class SpanKind : unsigned char { Internal = 1, Server = 2, Client = 3 };

/// Something that happened at one moment of a span.
struct SpanEvent {
    WallTime at;
    std::string name;
};

struct Span {
    TraceContext context;
    /// The span that caused it; 0 for none.
    std::uint64_t parent{};
    std::string name;
    SpanKind kind{SpanKind::Internal};
    WallTime begun;
    WallTime ended;
    StringMap attributes;
    /// Why it failed; "" if it did not.
    std::string error;
    std::vector<SpanEvent> events{};
};

/// The body of a request to /v1/traces. `resource`: who sends it.
Bytes encode_spans(const StringMap& resource, std::span<const Span> spans);

}  // namespace nl::telemetry
