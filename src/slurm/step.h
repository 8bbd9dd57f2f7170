#pragma once
// What srun starts inside a job.

#include "slurm/request.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::slurm {

struct Step {
    Request request{};
    /// The tasks' environment, without the step's and the task's numbers and GPUs.
    StringMap variables{};
    /// Zero if the job's variables do not tell.
    std::int64_t job_cpus{};
    /// The job's GPUs, as CUDA_VISIBLE_DEVICES names them.
    std::vector<std::string> job_cards{};
    /// How many of them the step uses. It is unset if the step says nothing about GPUs.
    std::optional<std::int64_t> gpus{};
    /// True if it waits until no other such step uses its cores, or its GPUs.
    bool has_own_cores{};
    bool has_own_gpus{};
};

/// `own` are the variables of srun. Fails if the step needs more than its job has.
Result<Step> read_step(Options options, const StringMap& own);

/// Returns the variables that give a task its GPUs. `held` are the places of the step's cards in
/// Step::job_cards.
StringMap task_gpu_variables(
    const Step& step, const std::vector<std::int64_t>& held, std::int64_t task
);

}  // namespace nl::slurm
