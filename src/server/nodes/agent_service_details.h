#pragma once
// The fields of a service registered through the Consul API that a job's service would get from
// its `service` block. They are stored in ServiceRegistration::consul_details.

#include "base/codec.h"
#include "base/value.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::server {

struct AgentCheckStatus {
    std::string id{};
    std::string name{};
    std::string type{};
    std::string notes{};
    bool passes{};
    NL_FIELDS(AgentCheckStatus, (1, id), (2, name), (3, type), (4, notes), (5, passes))
};

struct AgentServiceDetails {
    StringMap meta{};
    /// Both are 0 if the service has the default weights.
    std::int64_t weight_passing{};
    std::int64_t weight_warning{};
    bool enable_tag_override{};
    std::vector<AgentCheckStatus> checks{};
    NL_FIELDS(
        AgentServiceDetails,
        (1, meta),
        (2, weight_passing),
        (3, weight_warning),
        (4, enable_tag_override),
        (5, checks)
    )
};

/// Uses base64, because registrations are also serialized as JSON.
inline std::string encode_service_details(const AgentServiceDetails& details) {
    return base64_encode(encode(details));
}

/// Returns empty details for a registration that has none.
inline AgentServiceDetails decode_service_details(const std::string& text) {
    return decode<AgentServiceDetails>(base64_decode(text).value_or(""))
        .value_or(AgentServiceDetails{});
}

}  // namespace nl::server
