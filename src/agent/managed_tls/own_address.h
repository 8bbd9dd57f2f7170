#pragma once
// Under which address a machine of a cluster with `managed_tls` is known to the others, and when
// that is no longer true. Pure: the interfaces come in.

#include "agent/config/addresses/interfaces.h"

#include <string>
#include <vector>

namespace nl::agent {

/// The interface that a configuration has to name so that the agent advertises the right address;
/// "" where its own choice is right and will stay so. `towards_servers` is the address from which
/// this machine reaches the cluster that it joins, "" on the first machine.
std::string interface_to_advertise(const HostInterfaces& host, const std::string& towards_servers);

/// Whether an agent that advertises the host `was` has to advertise `now`, which its configuration
/// gives today. Not while the network is merely down, and not for one more interface.
bool has_moved(const HostInterfaces& host, const std::string& was, const std::string& now);

/// The addresses under which other machines may reach this one.
std::vector<std::string> reachable_addresses(const HostInterfaces& host);

}  // namespace nl::agent
