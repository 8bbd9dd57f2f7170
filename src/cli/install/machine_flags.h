#pragma once
// The flags that select the machine that a command changes.

#include "cli/context.h"
#include "install/machine.h"

namespace nl::cli {

std::vector<FlagSpec> machine_flags();

/// Returns the machine that those flags select. It prints its changes through `context`, which must
/// outlive it.
Result<install::Machine> open_machine(const Context& context);

}  // namespace nl::cli
