#pragma once
// Makes a job find this program under the names of Slurm's commands, even where they are not
// installed, or where another Slurm has them.

#include "base/error.h"
#include "base/value.h"

#include <string>

namespace nl::cli {

Result<std::string> own_program_path();

/// Puts a directory of links first in the PATH of `environment`, unless every name already leads to
/// this program. If this process was called through a link in that PATH, only missing names are
/// added. `proof` is that of the job's placement, which tells where other nodes can look.
Result<void> put_slurm_commands_on_path(StringMap& environment, const std::string& proof);

}  // namespace nl::cli
