#pragma once
// Files of "KEY=value" lines, as templates with env = true and secret plugins write them. Source:
// the documentation and behaviour of hashicorp/go-envparse, which Nomad reads them with.

#include "base/error.h"
#include "base/value.h"

#include <string_view>

namespace nl::client {

/// Quoted parts, wherever they stand in a value, are joined with what is around them; between
/// double quotes JSON's escapes are read. Comments, empty lines and "export " are left out. Errors:
/// InvalidArgument, with the number of the line.
Result<StringMap> parse_env_file(std::string_view text);

}  // namespace nl::client
