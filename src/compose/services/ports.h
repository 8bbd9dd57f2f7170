#pragma once
// Converts the port mappings of services.

#include "compose/draft.h"

#include <string>
#include <vector>

namespace nl::compose {

bool is_database_port(std::int64_t port);

/// Adds the service's published ports to the group's network and returns their labels.
Result<std::vector<std::string>> publish_ports(Draft& draft, const Node& service);

}  // namespace nl::compose
