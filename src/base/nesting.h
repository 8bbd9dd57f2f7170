#pragma once
// The nesting limit for free-form values that users supply: driver configuration, scaling policies,
// the metadata of scaling events, the values of workflow steps.

#include "base/error.h"
#include "base/value.h"

#include <string_view>

namespace nl {

/// How many lists and maps a free-form value may nest. Released versions read 64 levels counted
/// from the outermost message, so this leaves room for the messages that carry a value to them.
inline constexpr int kMaxNesting = 48;

/// Returns InvalidArgument if `value` nests deeper than kMaxNesting. `name` tells the user which
/// value it is, for example "Meta".
Result<void> check_nesting(const Value& value, std::string_view name);

}  // namespace nl
