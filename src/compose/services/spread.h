#pragma once
// Checks that a service can run in a group of its own (Draft::spread).

#include "compose/services/order.h"

namespace nl::compose {

/// Returns the names by which the project's other groups reach the service.
std::vector<std::string> private_names(const Draft& draft, const Node& service);

/// Returns the step for the only task of the service's group. Errors: InvalidArgument if the
/// service must share a node with another.
Result<Step> separate_step(Draft& draft, const Step& step);

/// Call once the draft has the service's ports.
Result<void> check_static_ports(Draft& draft, const Step& step);

}  // namespace nl::compose
