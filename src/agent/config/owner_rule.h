#pragma once
// An agent whose configuration says nothing about access control, and that requires no client
// certificates, serves only root and its own user, on its own machine.

#include "agent/config/config.h"
#include "base/error.h"

#include <cstdint>
#include <optional>
#include <vector>

namespace nl::agent {

struct OwnerRule {
    std::vector<std::uint32_t> accounts;

    /// Returns true if one of the accounts has opened this accepted connection.
    bool serves(int socket) const;
};

/// Returns true if the configuration leaves it to the rule to decide who is served.
bool needs_owner_rule(const Config& config);

/// Returns the rule for this process, or nothing if the configuration decides. A `dev` agent also
/// serves the user who started it through sudo.
std::optional<OwnerRule> owner_rule(const Config& config, bool dev);

/// Returns the error for everyone else, which names both ways out.
Error stranger_error();

}  // namespace nl::agent
