#pragma once
// Tells a dead machine from one whose agent is only restarting: a live kernel accepts or refuses a
// connection, and a dead one does neither.

#include "io/loop.h"

#include <functional>
#include <string>

namespace nl::agent {

/// Connects to `address` ("ip:port"), and after server::kMachineSilentAfter tells `done` on the
/// loop whether the machine has responded. A host name is not probed.
void probe_machine(
    io::EventLoop& loop, const std::string& address, std::function<void(bool has_responded)> done
);

}  // namespace nl::agent
