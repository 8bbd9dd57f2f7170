// The commands that only read: squeue, sacct and sinfo.

#include "cli/slurm/cluster_view.h"
#include "cli/slurm/slurm_commands.h"
#include "slurm/reports.h"

namespace nl::cli {
namespace {

Result<int> print_slurm_report(const Context& context, Result<std::string> report) {
    NL_TRY(const std::string text, std::move(report));
    context.ui().raw(text);
    return 0;
}

}  // namespace

Result<int> run_squeue(Context& context, const slurm::Options& options) {
    const slurm::LocalClock clock = slurm_clock(context);
    NL_TRY(const slurm::JobFilter filter, slurm::squeue_filter(options, own_user_name(), clock));
    NL_TRY(Api* const api, context.api());
    NL_TRY(std::vector<slurm::Job> jobs, read_slurm_jobs(*api, filter));
    NL_TRY_VOID(add_foreign_jobs(*api, filter, jobs));
    if (filter.jobs.size() == 1 && !has_slurm_job(jobs, filter.jobs[0].number)) {
        NL_TRY(const std::vector<slurm::Job> ended, read_slurm_jobs(*api, {.jobs = filter.jobs}));
        if (ended.empty()) {
            // Scripts search for Slurm's wording.
            return failure("Invalid job id specified");
        }
    }
    return print_slurm_report(context, slurm::print_squeue(options, filter, jobs, clock));
}

Result<int> run_sacct(Context& context, const slurm::Options& options) {
    const slurm::LocalClock clock = slurm_clock(context);
    NL_TRY(const slurm::JobFilter filter, slurm::sacct_filter(options, own_user_name(), clock));
    NL_TRY(Api* const api, context.api());
    NL_TRY(const std::vector<slurm::Job> jobs, read_slurm_jobs(*api, filter));
    return print_slurm_report(context, slurm::print_sacct(options, filter, jobs, clock));
}

Result<int> run_sinfo(Context& context, const slurm::Options& options) {
    NL_TRY(Api* const api, context.api());
    NL_TRY(std::vector<slurm::Node> nodes, read_slurm_nodes(*api));
    NL_TRY_VOID(add_node_usage(*api, nodes));
    return print_slurm_report(context, slurm::print_sinfo(options, std::move(nodes)));
}

}  // namespace nl::cli
