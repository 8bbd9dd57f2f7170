#pragma once
// Flags that many commands take with the same meaning and the same words.

#include "cli/flags.h"

#include <vector>

namespace nl::cli {

/// -json and -t, as most reading commands take them: see Context::print_object.
std::vector<FlagSpec> object_flags();
/// -verbose for whole ids: see Context::id_length.
FlagSpec verbose_flag();
/// -detach, of commands that follow the evaluation which they cause.
FlagSpec detach_flag();

}  // namespace nl::cli
