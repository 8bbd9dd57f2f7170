// `scontrol update`, which changes a job's time limit, or drains and resumes nodes.

#include "cli/slurm/cluster_view.h"
#include "cli/slurm/slurm_commands.h"
#include "slurm/update.h"

#include <algorithm>

namespace nl::cli {
namespace {

Result<void> update_time_limit(
    const Context& context,
    Api& api,
    const slurm::Update& update,
    const slurm::JobReference& reference
) {
    const slurm::JobFilter filter{.jobs = {reference}, .states = slurm::unfinished_states()};
    NL_TRY(const std::vector<slurm::Job> jobs, read_slurm_jobs(api, filter));
    const slurm::LocalClock clock = slurm_clock(context);
    const std::vector<slurm::JobRow> rows = slurm::select_rows(jobs, filter, clock, false);
    if (rows.empty()) {
        return failure("it has ended, does not exist, or is another member's");
    }
    const slurm::Job& job = *rows.front().job;
    if (rows.size() != job.items.size()) {
        return failure("the items of an array have one time limit: name the array {}", job.number);
    }
    const std::int64_t limit =
        update.sign == 0 ? update.time : job.time_limit + update.sign * update.time;
    if (update.sign != 0 && (job.time_limit == 0 || limit <= 0)) {
        return failure("it has no time limit to which that change applies: give the whole limit");
    }
    const Value body = Value::Map{{"MaxRunDuration", seconds(limit).ns}};
    NL_TRY_VOID(api.put({"job", job.id, "time-limit"}, {{"namespace", job.namespace_}}, body));
    return {};
}

Result<void> update_node_states(Api& api, const slurm::Update& update) {
    NL_TRY(const slurm::Cluster cluster, read_slurm_cluster(api));
    for (const std::string& name : update.nodes) {
        if (std::ranges::count(cluster.nodes, name, &slurm::Node::name) == 0) {
            return failure("no node is named \"{}\", so nothing was changed: see sinfo", name);
        }
    }
    const Value body = Value::Map{
        {"Eligibility", update.drains ? "ineligible" : "eligible"}, {"Reason", update.reason}
    };
    for (const slurm::Node& node : cluster.nodes) {
        if (std::ranges::count(update.nodes, node.name) == 0) {
            continue;
        }
        NL_TRY_VOID(api.put({"node", node.id, "eligibility"}, {}, body));
    }
    NL_TRY(const slurm::Cluster after, read_slurm_cluster(api));
    for (const slurm::Node& node : after.nodes) {
        if (!update.drains && node.is_draining && std::ranges::contains(update.nodes, node.name)) {
            return failure("{} stays drained until this is repaired: {}", node.name, node.reason);
        }
    }
    return {};
}

}  // namespace

Result<int> run_scontrol_update(Context& context, const std::vector<std::string>& words) {
    NL_TRY(const slurm::Update update, slurm::parse_update(words));
    NL_TRY(Api* const api, context.api());
    for (const slurm::JobReference& reference : update.jobs) {
        NL_TRY_VOID_OR(
            update_time_limit(context, *api, update, reference),
            "cannot update job {}",
            reference.number
        );
    }
    if (update.nodes.empty()) {
        return 0;
    }
    const Result<void> changed = update_node_states(*api, update);
    if (!changed && changed.error().code == ErrorCode::PermissionDenied) {
        return failure("only an administrator can drain or resume a node: use sudo on a server");
    }
    NL_TRY_VOID_OR(changed, "cannot update the nodes");
    return 0;
}

}  // namespace nl::cli
