#pragma once
// Reading a decoded configuration file, for whoever tells the user what was passed over.

#include "agent/config/config.h"

namespace nl::agent {

/// As config_from_value. Nomad passes over keys that it does not know in blocks with a label
/// (`plugin`, `host_volume`, `host_network`), so configurations that run have some: each that is
/// no typo of a known one adds a line to `warnings`.
Result<Config> read_config(const Value& root, const KeyPlaces& places, TextList& warnings);

}  // namespace nl::agent
