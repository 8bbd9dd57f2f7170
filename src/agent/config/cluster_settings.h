#pragma once
// Converts between cluster settings (api/handling/stored_settings.h) and agent configuration.

#include "agent/config/config.h"

namespace nl::agent {

/// Validates the settings and returns the equivalent configuration. Errors: InvalidArgument.
Result<Config> config_of_settings(const ValueMap& sections);

/// The inverse. Errors: InvalidArgument if `config` has anything that is not a cluster setting.
Result<ValueMap> settings_of_config(const Config& config);

/// Removes values of the wrong type, which earlier releases stored and then ignored.
ValueMap without_mistyped_settings(ValueMap sections);

}  // namespace nl::agent
