#include "cli/runs/running_jobs.h"

#include "cli/output/format.h"
#include "cli/requests/decode.h"
#include "cli/requests/lookup.h"
#include "drivers/fingerprint/cpu.h"
#include "model/answers/queue_responses.h"
#include "model/job/resources.h"

namespace nl::cli {
namespace {

constexpr std::int64_t kRunningJobsMax = 10'000;

/// Returns "0-3", or "2 (0.5)" for a part of those cores. Work without cores shares all of them.
std::string held_cores(const model::RunningOnNode& node) {
    const std::vector<std::int64_t>& cores = node.cores;
    if (cores.empty()) {
        return "shared";
    }
    const std::string list = drivers::format_cpu_list(cores);
    const std::int64_t millicores = node.millicores;
    return millicores < std::ssize(cores) * model::kMillicoresPerCore
               ? fmt::format(
                     "{} ({})", list, static_cast<double>(millicores) / model::kMillicoresPerCore
                 )
               : list;
}

}  // namespace

Result<int> show_running_jobs(Context& context, Api& api, Query query) {
    std::string only;
    if (!context.arguments().empty()) {
        NL_TRY(const FoundJob found, find_job(context, api, context.argument(0)));
        only = found.id;
    }
    query.emplace_back("per_page", std::to_string(kRunningJobsMax));
    NL_TRY_OR(const Value all, api.get({"queue", "running"}, query), "Error reading the queue");
    Value::List jobs = Doc(all).list();
    std::erase_if(jobs, [&](Doc job) {
        const std::string id = job["JobID"].text();
        return !only.empty() && id != only && !id.starts_with(only + "/");
    });
    const std::int64_t limit =
        context.flags().given("limit") ? context.flags().integer("limit") : kRunningJobsMax;
    if (std::ssize(jobs) > limit || std::ssize(jobs) == kRunningJobsMax) {
        jobs.resize(std::min(jobs.size(), static_cast<std::size_t>(limit)));
        context.ui().warn(fmt::format("Only the {} oldest jobs are shown.", jobs.size()));
    }
    if (context.wants_object()) {
        return context.print_object(jobs);
    }
    std::vector<Row> rows{
        {"ID", "Namespace", "User", "Node", "Items", "Cores", "GPUs", "Started", "Until"}
    };
    NL_TRY(const auto running, decode_rows<model::RunningJob>(Value(jobs)));
    for (const model::RunningJob& job : running) {
        for (const auto& [id, node] : job.nodes) {
            rows.push_back(
                {job.job_id,
                 job.namespace_,
                 job.submitter_name,
                 node.node_name,
                 std::to_string(node.allocations),
                 held_cores(node),
                 join(node.gpus, ","),
                 context.ago(Value(node.start_time)),
                 node.deadline > 0 ? context.time(WallTime{node.deadline}) : "no limit"}
            );
        }
    }
    context.ui().line(jobs.empty() ? "No batch jobs are running" : table(rows, "-"));
    return 0;
}

}  // namespace nl::cli
