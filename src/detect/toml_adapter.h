#pragma once
// Parses TOML. This is the program's only use of toml++.

#include "base/error.h"
#include "base/value.h"

#include <string_view>

namespace nl::detect {

/// Dates and times become null. Errors: InvalidArgument, `line N: ...`.
Result<Value> parse_toml(std::string_view text);

}  // namespace nl::detect
