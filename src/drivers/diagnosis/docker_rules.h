#pragma once
// Finds out whether something has flushed the firewall rules of the local Docker, which restores
// them only when it starts.

#include "drivers/diagnosis/firewall_checks.h"

#include <optional>

namespace nl::drivers {

inline constexpr const char* kDockerRulesProblem = "docker-rules";

/// Reads Docker's command line and configuration, and may run the firewall tools.
std::optional<model::NodeProblem> check_docker_rules(const FirewallListing& listing);

}  // namespace nl::drivers
