#pragma once
// Tells a dead machine from one whose agent is only restarting: a live kernel accepts or refuses a
// connection, and a dead one does neither.

#include "io/loop.h"

#include <functional>
#include <string>

namespace nl::agent {

/// Connects to `address` ("ip:port"), and calls `on_silence` on the loop if the machine has not
/// responded within server::kMachineSilentAfter. A host name is not probed.
void probe_machine(
    io::EventLoop& loop, const std::string& address, std::function<void()> on_silence
);

}  // namespace nl::agent
