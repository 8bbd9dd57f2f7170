#pragma once
// Which nodes can serve a request, and what the job gets there.

#include "slurm/request.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::slurm {

struct Node {
    std::string id{};
    std::string name{};
    std::string partition{};
    bool is_local{};
    bool is_up{true};
    bool is_draining{};
    /// False if the job that is being placed lacks its directory or its program there.
    bool is_usable{true};
    /// What services leave to batch work.
    std::int64_t cpus{};
    std::int64_t memory_mb{};
    /// The number of GPUs of each model: all, those that services or jobs hold, and those that no
    /// service holds and that the caller's quota allows.
    Map<std::int64_t> gpus{};
    Map<std::int64_t> used_gpus{};
    Map<std::int64_t> exclusive_gpus{};
    /// What batch work holds.
    std::int64_t used_cpus{};
    std::int64_t used_memory_mb{};
    /// The longest run time that a job may ask for, in seconds, or 0.
    std::int64_t time_limit{};
    /// Why it is down or drained, who has drained it, and when, as far as these are known.
    std::string reason{};
    std::string reason_user{};
    std::int64_t reason_time{};
    /// What the node declares: further partitions, and the features for --constraint.
    std::vector<std::string> mapped_partitions{};
    std::vector<std::string> features{};
};

struct Cluster {
    std::vector<Node> nodes{};
    /// The names that the administrator has declared, which cost no warning.
    std::vector<std::string> partitions{};
    std::vector<std::string> accounts{};
};

/// Returns the sum over all models.
std::int64_t count_cards(const Map<std::int64_t>& cards);

/// Returns the partition of the local node.
std::string default_partition(const std::vector<Node>& nodes);

/// Asks for cards that are all of one model.
struct GpuRequest {
    /// The models that will do, as their nodes report them. Empty for any.
    std::vector<std::string> models{};
    std::int64_t count{};
};

struct Placement {
    /// The node pool, and the name that the job shows, which may be a declared one.
    std::string partition{};
    std::string partition_name{};
    std::int64_t cpus{};
    std::optional<std::int64_t> memory_mb{};
    std::vector<GpuRequest> gpus{};
    /// One line that names all options without an effect, or "".
    std::string warning{};

    std::int64_t gpu_count() const;
};

/// Returns the nodes of --nodelist, without the unknown ones if it is in an #SBATCH line.
std::vector<std::string> named_nodes(const Request& request, const Cluster& cluster);

/// Returns the nodes that a mapped partition or a declared feature rules out.
std::vector<std::string> unselected_nodes(const Request& request, const Cluster& cluster);

/// Returns the first of the request's partitions that is a node pool. Otherwise it returns that of
/// the request's node, GPU model or selected nodes, or the default one.
std::string choose_partition(const Request& request, const Cluster& cluster);

/// Fails if no usable node of the partition could ever hold the job.
Result<Placement> place(
    const Request& request, const std::string& partition, const Cluster& cluster
);

/// Returns the SLURM_ variables that are known before the job starts.
StringMap request_variables(const Request& request, const Placement& placement);

}  // namespace nl::slurm
