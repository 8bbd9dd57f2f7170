#pragma once
// Reads a decoded configuration file and reports ignored keys.

#include "agent/config/config.h"
#include "agent/config/setting.h"

namespace nl::agent {

/// Like config_from_value, but collects warnings. Nomad ignores unknown keys in labeled blocks
/// (`plugin`, `host_volume`, `host_network`), so these produce only a warning unless they look like
/// typos.
Result<Config> read_config(const Value& root, const KeyPlaces& places, TextList& warnings);

/// Describes what a key of this kind needs if the getters of value_options.h would ignore `value`,
/// and otherwise returns "".
std::string_view type_mismatch(SettingKind kind, const Value& value);

}  // namespace nl::agent
