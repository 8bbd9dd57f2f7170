// The commands that only read: squeue, sacct, seff and sinfo.

#include "cli/slurm/cluster_view.h"
#include "cli/slurm/slurm_commands.h"
#include "slurm/reports.h"

#include <algorithm>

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
    show_own_item_running(context, jobs);
    NL_TRY_VOID(add_foreign_jobs(*api, filter, jobs));
    if (filter.jobs.size() == 1 && !has_slurm_job(jobs, filter.jobs[0].number)) {
        NL_TRY(const std::vector<slurm::Job> ended, read_slurm_jobs(*api, {.jobs = filter.jobs}));
        if (ended.empty()) {
            // Scripts search for Slurm's wording.
            return failure("Invalid job id specified");
        }
    }
    NL_TRY(const std::vector<std::string> hints, add_queue_reasons(*api, jobs));
    NL_TRY(const std::string report, slurm::print_squeue(options, filter, jobs, clock));
    context.ui().raw(report);
    // Scripts count the lines of both streams.
    if (context.env().out_is_terminal && context.env().err_is_terminal) {
        for (const std::string& hint : hints) {
            context.ui().warn("squeue: " + hint);
        }
    }
    return 0;
}

Result<int> run_seff(Context& context, const slurm::Options& options) {
    if (options.arguments.size() != 1) {
        return failure("name one job, as in seff 12");
    }
    slurm::JobFilter filter;
    NL_TRY(filter.jobs, slurm::parse_job_references(options.arguments[0]));
    NL_TRY(Api* const api, context.api());
    NL_TRY(const std::vector<slurm::Job> jobs, read_slurm_jobs(*api, filter));
    const slurm::LocalClock clock = slurm_clock(context);
    const std::vector<slurm::JobRow> rows = slurm::select_rows(jobs, filter, clock, false);
    if (rows.empty()) {
        return failure("Job not found.");
    }
    // An array's number is also that of its first item.
    context.ui().raw(slurm::print_seff(std::ranges::min(rows, {}, [](const slurm::JobRow& row) {
        return row.item->position;
    })));
    return 0;
}

Result<int> run_sacct(Context& context, const slurm::Options& options) {
    if (options.has("helpformat")) {
        for (const slurm::FieldSupport& field : slurm::sacct_fields()) {
            if (field.support != slurm::Support::Refused) {
                context.ui().line(field.name);
            }
        }
        return 0;
    }
    const slurm::LocalClock clock = slurm_clock(context);
    NL_TRY(const slurm::JobFilter filter, slurm::sacct_filter(options, own_user_name(), clock));
    NL_TRY(Api* const api, context.api());
    NL_TRY(const std::vector<slurm::Job> jobs, read_slurm_jobs(*api, filter));
    return print_slurm_report(context, slurm::print_sacct(options, filter, jobs, clock));
}

Result<int> run_sinfo(Context& context, const slurm::Options& options) {
    NL_TRY(Api* const api, context.api());
    NL_TRY(slurm::Cluster cluster, read_slurm_cluster_in_use(*api));
    return print_slurm_report(
        context, slurm::print_sinfo(options, std::move(cluster), slurm_clock(context))
    );
}

}  // namespace nl::cli
