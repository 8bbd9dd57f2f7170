#pragma once
// `job runs -usage` totals the core hours and GPU hours that each user has held.

#include "cli/context.h"

namespace nl::cli {

/// `runs` are entries of the route `runs`.
Result<int> print_usage_totals(Context& context, const Value::List& runs);

}  // namespace nl::cli
