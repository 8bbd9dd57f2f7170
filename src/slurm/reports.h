#pragma once
// The output of squeue, sacct, sinfo, seff and `scontrol show`.

#include "slurm/columns.h"
#include "slurm/jobs.h"
#include "slurm/placement.h"

namespace nl::slurm {

/// squeue and scontrol show a job for this many seconds after its end.
inline constexpr std::int64_t kMinJobAge = 300;

/// Return the filters of these commands, with their defaults. `user` is the caller.
Result<JobFilter> squeue_filter(
    const Options& options, const std::string& user, const LocalClock& clock
);
Result<JobFilter> sacct_filter(
    const Options& options, const std::string& user, const LocalClock& clock
);

Result<std::string> print_squeue(
    const Options& options,
    const JobFilter& filter,
    const std::vector<Job>& jobs,
    const LocalClock& clock
);
Result<std::string> print_sacct(
    const Options& options,
    const JobFilter& filter,
    const std::vector<Job>& jobs,
    const LocalClock& clock
);
Result<std::string> print_sinfo(const Options& options, Cluster cluster, const LocalClock& clock);
std::string print_seff(const JobRow& row);

/// Return all of Slurm's format fields for these commands.
std::vector<FieldSupport> squeue_fields();
std::vector<FieldSupport> sacct_fields();
std::vector<FieldSupport> sinfo_fields();

std::string show_job(const JobRow& row, bool is_one_line);
std::string show_node(const Node& node, const LocalClock& clock, bool is_one_line);
std::string show_config();

}  // namespace nl::slurm
