#pragma once
// The links that give the program the names of Slurm's commands.

#include "install/machine.h"

namespace nl::install {

/// Fails if another program has one of the names. `search_path` is the caller's PATH.
Result<void> check_slurm_names(const Machine& machine, std::string_view search_path);

/// Call check_slurm_names() first.
Result<void> install_slurm_links(const Machine& machine);
/// Points the existing links at the program, which moves when a package replaces it. It also
/// adds salloc and seff next to sbatch.
Result<void> update_slurm_links(const Machine& machine);
/// Leaves alone what does not link to this program.
Result<void> remove_slurm_links(const Machine& machine);

}  // namespace nl::install
