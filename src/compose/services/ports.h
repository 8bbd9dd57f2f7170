#pragma once
// Ports of services: which of the node's lead into a container.

#include "compose/draft.h"

#include <string>
#include <vector>

namespace nl::compose {

/// Adds the ports that a service publishes to the group's; the labels of its own.
std::vector<std::string> publish_ports(Draft& draft, const Node& service);

}  // namespace nl::compose
