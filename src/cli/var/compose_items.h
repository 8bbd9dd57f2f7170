#pragma once
// Lets `var set` supply a value that a Compose project's checkout has left empty or has dropped.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Takes the `wanted` items that the job does not read out of the record of imported values in
/// `items`, so that they count as added. Records that the others apply to all versions.
/// Returns a note if one needs a deployment to take effect.
Result<std::string> adopt_unread_items(
    Api& api, const std::string& path, const Value::Map& wanted, Value::Map& items
);

/// Returns `wanted` and the new values of those `items` that `deploy` has built from one of them.
Value::Map with_rebuilt_items(Value::Map wanted, const Value::Map& items);

/// Returns true if the items differ at most in the marks that apply values to all versions.
bool has_same_values(const Value::Map& items, const Value::Map& before);

/// Warns of the `items` that `deploy` has built from an earlier value of another one.
void warn_of_outdated_items(
    const Context& context, const std::string& path, const Value::Map& items
);

}  // namespace nl::cli
