#pragma once
// The process that runs a node's load balancer (balancer). It outlives the agent, so that published
// sites stay available during a restart. Each agent starts its own process, which takes over from
// the previous one (balancer_handover.h), and controls it through a socket on standard input.

#include <string>

namespace nl::agent {

/// The first command-line argument, which selects this mode. The second is the directory.
inline constexpr const char* kBalancerProcess = "load-balancer-process";

/// The load balancer's directory, as a suffix of the node's state directory.
inline constexpr const char* kBalancerDirectory = "/publish";

/// Runs the load balancer process and returns its exit code.
int run_balancer_process(const std::string& directory);

}  // namespace nl::agent
