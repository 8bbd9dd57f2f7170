#pragma once
// Reads PostgreSQL's settings from its command line and from postgresql.auto.conf.

#include "base/value.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::backup {

/// Splits the contents of postmaster.opts.
std::vector<std::string> parse_start_file(std::string_view text);

/// Returns the settings of a command line that a restored copy can use. Those that run commands,
/// connect to other servers or steer a recovery are left out.
StringMap settings_for_copy(const std::vector<std::string>& command_line);

/// Returns the names of the user's settings that differ in two versions of postgresql.auto.conf.
std::vector<std::string> changed_settings(std::string_view before, std::string_view after);

}  // namespace nl::backup
