#pragma once
// What a collector's answer means for what was sent to it, traces and logs alike. Pure.
// Source: OpenTelemetry protocol 1.x, "OTLP/gRPC Response" and "OTLP/HTTP Response".

#include "base/bytes.h"
#include "request/outside.h"

#include <cstdint>

namespace nl::telemetry {

/// Of a status of HTTP: 429, 502, 503 and 504 alone may be tried again as they are.
request::Answered sort_otlp(std::int64_t status);
/// Of a status of gRPC.
request::Answered sort_otlp_grpc(int status);

/// How many spans or lines of those in the request the collector refused for good though it took
/// the others (partial_success), by the body of its answer.
std::uint64_t refused_items(BytesView answer);

}  // namespace nl::telemetry
