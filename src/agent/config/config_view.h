#pragma once
// The configuration as `GET /v1/agent/self` shows it: Nomad's names, what was not said as its zero
// value, secrets left out.

#include "agent/config/config.h"
#include "base/value.h"

namespace nl::agent {

/// As settings.def says. What the agent decided itself (names, addresses, ports) is the
/// caller's to add.
Value::Map shown_config(const Config& config);

}  // namespace nl::agent
