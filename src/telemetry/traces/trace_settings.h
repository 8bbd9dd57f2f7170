#pragma once
// Where traces go and how many there are: the block telemetry { traces } of the configuration, and
// under it the variables that OpenTelemetry's SDKs read. Source: OpenTelemetry specification 1.x,
// "Environment Variable Specification" and "OTLP Exporter Configuration".

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace nl::telemetry {

struct TraceSettings {
    /// The collector without a path, "http://127.0.0.1:4318", and the path of its traces.
    std::string address;
    std::string path;
    /// OTLP over gRPC; else over HTTP.
    bool grpc = false;
    StringMap headers;
    Duration timeout = seconds(10);
    /// Certificates that an https collector's must lead to, and our own; "": the system's, none.
    std::string ca_file;
    std::string cert_file;
    std::string key_file;
    /// What begins here: 0 to 1 of all. What a caller's trace began is as the caller decided,
    /// unless `follow_caller` is false.
    double ratio = 1;
    bool follow_caller = true;
    /// service.name and others.
    StringMap resource;
    /// Spans that wait for the collector; more are dropped.
    std::size_t queue_max = 2048;
    std::size_t batch_max = 512;
    Duration delay = seconds(5);
};

/// Nothing: no traces are wanted. Errors: InvalidArgument, naming the setting or variable.
Result<std::optional<TraceSettings>> trace_settings(
    const ValueMap& block, const StringMap& environment
);

}  // namespace nl::telemetry
