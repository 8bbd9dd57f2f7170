#pragma once
// Shows how far allocations are with changed files that they take in turn (template change_mode
// "rollout"): the field Rollout of allocations and their short form.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// For a line of its own; "" if there is nothing to say.
std::string rollout_text(Doc rollout);
/// A table by group, unless nothing waits, is tried or does badly.
void show_rollout(Context& context, const Value::List& allocations);

}  // namespace nl::cli
