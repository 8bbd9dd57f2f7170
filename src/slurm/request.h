#pragma once
// What the options of sbatch and srun mean, and which nodes can serve them.

#include "slurm/options.h"
#include "slurm/values.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::slurm {

inline constexpr const char* kClusterName = "nomad-lite";

struct Request {
    Options options{};
    std::int64_t tasks{1};
    std::int64_t cpus{1};
    std::int64_t gpus{};
    std::string gpu_model{};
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

struct Node {
    std::string id{};
    std::string name{};
    std::string partition{};
    bool is_local{};
    bool is_up{true};
    bool is_draining{};
    /// What services leave to batch work.
    std::int64_t cpus{};
    std::int64_t memory_mb{};
    /// The number of GPUs of each model.
    Map<std::int64_t> gpus{};
    std::int64_t used_cpus{};
    /// The longest run time that a job may ask for, in seconds, or 0.
    std::int64_t time_limit{};

    /// Counts all models if `model` is empty.
    std::int64_t gpu_count(std::string_view model = "") const;
};

/// Returns the partition of the local node.
std::string default_partition(const std::vector<Node>& nodes);

struct Placement {
    std::string partition{};
    std::int64_t cpus{};
    std::optional<std::int64_t> memory_mb{};
    /// The model as its node reports it, or "" for any.
    std::string gpu_model{};
    /// One line that names all options without an effect, or "".
    std::string warning{};
};

/// Returns the first of the request's partitions that exists, or the default one.
std::string choose_partition(const Request& request, const std::vector<Node>& nodes);

/// `nodes` are those on which the job may run. Fails if none of them could ever hold it.
Result<Placement> place(
    const Request& request, const std::string& partition, const std::vector<Node>& nodes
);

/// Applies --export to the submitter's variables.
StringMap exported_variables(const Options& options, const StringMap& own);

/// Returns the SLURM_ variables that follow from the request alone.
StringMap request_variables(const Request& request, const Placement& placement);

/// What srun starts inside a job.
struct Step {
    Request request{};
    /// The tasks' environment, without the numbers of the step and the task.
    StringMap variables{};
    /// Zero if the job's variables do not tell.
    std::int64_t job_cpus{};
};
/// `own` are the variables of srun. Fails if the step needs more than its job has.
Result<Step> read_step(Options options, const StringMap& own);

/// Returns the interpreter line and the command of --wrap.
std::string wrapped_script(std::string_view command);

}  // namespace nl::slurm
