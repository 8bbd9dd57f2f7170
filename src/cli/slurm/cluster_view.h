#pragma once
// Reads jobs and nodes from the servers, in the form that Slurm's commands show.

#include "cli/context.h"
#include "slurm/jobs.h"
#include "slurm/placement.h"

namespace nl::cli {

/// Returns the name of this process's user, or its UID if it has none.
std::string own_user_name();
slurm::LocalClock slurm_clock(const Context& context);

/// Returns the jobs that the caller may read, and at least all items that pass the filter.
Result<std::vector<slurm::Job>> read_slurm_jobs(Api& api, const slurm::JobFilter& filter);
/// The servers learn which item of a sequence runs only when it closes, but the caller's own does.
void show_own_item_running(const Context& context, std::vector<slurm::Job>& jobs);
/// Adds what the queue shows of other members' jobs.
Result<void> add_foreign_jobs(
    Api& api, const slurm::JobFilter& filter, std::vector<slurm::Job>& jobs
);
/// Returns true if the number is that of one of the jobs, or of one of their items.
bool has_slurm_job(const std::vector<slurm::Job>& jobs, std::int64_t number);

/// Replaces the reason of the jobs that wait in the queue with the queue's own, and adds its
/// estimates. Returns the distinct hints that it has for the caller's jobs.
Result<std::vector<std::string>> add_queue_reasons(Api& api, std::vector<slurm::Job>& jobs);

/// Leaves out the nodes that cannot run the caller's jobs.
Result<slurm::Cluster> read_slurm_cluster(Api& api);
/// The same, with the cores in use and the team's time limit.
Result<slurm::Cluster> read_slurm_cluster_in_use(Api& api);

}  // namespace nl::cli
