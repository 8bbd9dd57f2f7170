#include "telemetry/traces/otlp_response.h"

#include <optional>

namespace nl::telemetry {

using request::ResponseClass;

ResponseClass classify_otlp_http(std::int64_t status) {
    switch (status) {
        case 429:
            return ResponseClass::RateLimited;
        case 408:
        case 502:
        case 503:
        case 504:
            return ResponseClass::Away;
        case 401:
        case 403:
        case 407:
            return ResponseClass::Refused;
        default:
            return status >= 200 && status < 300 ? ResponseClass::Done : ResponseClass::BadRequest;
    }
}

ResponseClass classify_otlp_grpc(int status) {
    switch (status) {
        case 0:
            return ResponseClass::Done;
        case 1:   // cancelled
        case 4:   // deadline exceeded
        case 10:  // aborted
        case 11:  // out of range
        case 14:  // unavailable
        case 15:  // data loss
            return ResponseClass::Away;
        case 8:  // resource exhausted
            return ResponseClass::RateLimited;
        case 7:   // permission denied
        case 16:  // unauthenticated
            return ResponseClass::Refused;
        default:
            return ResponseClass::BadRequest;
    }
}

namespace {

/// Consumes a protobuf varint. Returns nullopt at the end or on malformed input.
std::optional<std::uint64_t> take_varint(BytesView& from) {
    std::uint64_t value = 0;
    for (unsigned shift = 0; shift < 64 && !from.empty(); shift += 7) {
        const auto byte = static_cast<unsigned char>(from.front());
        from.remove_prefix(1);
        value |= static_cast<std::uint64_t>(byte & 0x7FU) << shift;
        if (byte < 0x80) {
            return value;
        }
    }
    return std::nullopt;
}

/// The first field of that number, which is a message or a varint.
struct Field {
    std::uint64_t number{};
    BytesView message;
};
std::optional<Field> find_field(BytesView in, std::uint64_t wanted) {
    while (const auto key = take_varint(in)) {
        const auto value = (*key & 7U) == 0 || (*key & 7U) == 2 ? take_varint(in) : std::nullopt;
        if (!value || ((*key & 7U) == 2 && *value > in.size())) {
            return std::nullopt;
        }
        const Field field{*value, (*key & 7U) == 2 ? in.substr(0, *value) : BytesView()};
        in.remove_prefix(field.message.size());
        if (*key >> 3U == wanted) {
            return field;
        }
    }
    return std::nullopt;
}

}  // namespace

std::uint64_t rejected_items(BytesView response) {
    const auto partial = find_field(response, 1);
    const auto count = partial ? find_field(partial->message, 1) : std::nullopt;
    return count ? count->number : 0;
}

}  // namespace nl::telemetry
