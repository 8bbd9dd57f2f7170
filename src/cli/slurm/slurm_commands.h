#pragma once
// Slurm's commands, which translate to jobs of `job submit -here`
// (docs/adr/0293-slurm-commands.md).

#include "cli/context.h"
#include "slurm/options.h"

namespace nl::cli {

Result<int> run_sbatch(Context& context, const slurm::Options& typed);
Result<int> run_srun(Context& context, const slurm::Options& given);
Result<int> run_salloc(Context& context, const slurm::Options& given);
Result<int> run_squeue(Context& context, const slurm::Options& options);
Result<int> run_sacct(Context& context, const slurm::Options& options);
Result<int> run_scancel(Context& context, const slurm::Options& given);
Result<int> run_sinfo(Context& context, const slurm::Options& options);
Result<int> run_seff(Context& context, const slurm::Options& options);
Result<int> run_scontrol(Context& context, const slurm::Options& options);
/// `words` follow the word "update".
Result<int> run_scontrol_update(Context& context, const std::vector<std::string>& words);

/// Runs srun's tasks as children of this process, which is part of a job.
Result<int> run_slurm_step(const Context& context, const slurm::Options& given);

}  // namespace nl::cli
