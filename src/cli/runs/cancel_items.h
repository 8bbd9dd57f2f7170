#pragma once
// `job stop -item`, which cancels single items of an array.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Cancels the items whose inputs the flag -item names. Without -detach, it waits until they have
/// exited.
Result<int> cancel_named_items(const Context& context, Api& api, const std::string& job);

}  // namespace nl::cli
