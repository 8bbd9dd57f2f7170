#pragma once
// Services that a program has registered at a node by Consul's API. They are rows of the catalogue
// in the namespace `default` without a job or an allocation; the node's agent keeps them up to
// date.

#include "model/service_registration.h"

#include <string>
#include <string_view>

namespace nl::model::agent_service {

inline constexpr std::string_view kNamespace = "default";
/// Of nodes whose agent keeps such services. Any other node has none.
inline constexpr const char* kNodeAttribute = "consul.http";

/// The id that a program gives holds on its node only.
inline std::string row_id(const Uuid& node, std::string_view given) {
    return ("_agent-" + node.str() + "-").append(given);
}

inline bool is_one(const ServiceRegistration& row) {
    return row.alloc_id.is_nil() && row.id.starts_with("_agent-");
}

/// Of a row that is one.
inline std::string given_id(const ServiceRegistration& row) {
    return row.id.substr(row_id(row.node_id, "").size());
}

}  // namespace nl::model::agent_service
