#pragma once
// What the options of sbatch and srun mean.

#include "slurm/options.h"
#include "slurm/values.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::slurm {

inline constexpr const char* kClusterName = "nomad-lite";

/// Which of a step's GPUs each task sees. At most one member is set. Otherwise it sees all.
struct GpuBinding {
    std::int64_t per_task{};
    std::int64_t tasks_per_gpu{};
    /// The card of each task in turn.
    std::vector<std::int64_t> map{};
};

struct Request {
    Options options{};
    std::int64_t tasks{1};
    std::int64_t cpus{1};
    std::int64_t gpus{};
    std::string gpu_model{};
    GpuBinding binding{};
    /// The entries of --gres that are not GPUs, which only an #SBATCH line may have.
    std::vector<std::string> foreign_resources{};
    /// Zero asks for all of a node's memory.
    std::optional<std::int64_t> memory_mb{};
    /// In seconds, or 0.
    std::int64_t time_limit{};
    std::optional<ArrayRange> array{};
    std::vector<Dependency> dependencies{};
    std::optional<WarningSignal> warning{};
    std::vector<std::string> nodes{};
    std::vector<std::string> excluded_nodes{};
};

/// Errors name the option.
Result<Request> read_request(Options options);

/// Fails if the job must run on all of several `nodes` from --nodelist, and not on any one of them.
Result<void> check_named_nodes(const Options& options, const std::vector<std::string>& nodes);

/// Fails if --clusters names another cluster, unless an #SBATCH line does.
Result<void> check_cluster_option(const Options& options);
bool names_other_cluster(const Options& options);

/// Applies --export to the submitter's variables.
StringMap exported_variables(const Options& options, const StringMap& own);

/// Returns the interpreter line and the command of --wrap.
std::string wrapped_script(std::string_view command);

}  // namespace nl::slurm
