#pragma once
// Selects the addresses of this machine that other machines can reach. Pure.

#include "agent/config/addresses/interfaces.h"

namespace nl::agent {

/// Without loopback and link-local addresses, and without the bridges of containers and virtual
/// machines, whose private addresses lead nowhere from another machine.
HostInterfaces reachable_part(HostInterfaces host);

}  // namespace nl::agent
