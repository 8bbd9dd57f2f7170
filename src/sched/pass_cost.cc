#include "sched/pass_cost.h"

namespace nl::sched {
namespace {

constexpr Duration kEachPass = microseconds(10);
constexpr std::int64_t kNsPerNode = 50;
constexpr std::int64_t kNsPerAlloc = 500;
/// For each constraint, affinity, spread, task, device, volume and port.
constexpr std::size_t kNsPerPart = 100;
constexpr std::size_t kNsPerRuleByte = 5;
/// Most patterns compile faster, but a short one can take milliseconds.
constexpr std::size_t kNsPerRegexp = 50'000;

/// `block` is a job, a group, a task or a device.
template <class Block>
std::size_t rules_ns(const Block& block) {
    std::size_t ns = 0;
    const auto add = [&ns](const auto& rules) {
        for (const auto& rule : rules) {
            ns += (rule.operand == "regexp" ? kNsPerRegexp : kNsPerPart) +
                  (rule.l_target.size() + rule.r_target.size()) * kNsPerRuleByte;
        }
    };
    add(block.constraints);
    add(block.affinities);
    return ns;
}

std::size_t group_ns(const model::TaskGroup& group) {
    std::size_t ns = rules_ns(group);
    std::size_t parts = group.spreads.size() + group.volumes.size() + group.tasks.size();
    for (const model::NetworkResource& network : group.networks) {
        parts += network.reserved_ports.size() + network.dynamic_ports.size();
    }
    for (const model::Task& task : group.tasks) {
        ns += rules_ns(task);
        for (std::size_t i = 0; task.resources && i < task.resources->devices.size(); ++i) {
            ns += kNsPerPart + rules_ns(task.resources->devices[i]);
        }
    }
    return ns + parts * kNsPerPart;
}

std::int64_t allocs_of(const model::TaskGroupSummary& sum) {
    return sum.queued + sum.complete + sum.failed + sum.running + sum.starting + sum.lost +
           sum.unknown;
}

}  // namespace

Duration expected_pass(const model::Evaluation& eval, const state::Snapshot& snapshot) {
    if (eval.triggered_by == model::kRebalancePlan) {
        // A rebalancing plan scans every job.
        return seconds(1);
    }
    const std::int64_t nodes = snapshot.columns().slot_end();
    const auto job = snapshot.job(eval.namespace_, eval.job_id);
    std::int64_t allocs = 0;
    std::size_t job_ns = 0;
    if (job != nullptr) {
        const std::size_t inherited_ns = rules_ns(*job) + job->spreads.size() * kNsPerPart;
        const bool is_on_every_node = job->type == "system" || job->type == "sysbatch";
        for (const model::TaskGroup& group : job->task_groups) {
            allocs += is_on_every_node ? nodes : group.count;
            job_ns += inherited_ns + group_ns(group);
        }
    }
    if (const model::JobSummary* sums = snapshot.job_summary(eval.namespace_, eval.job_id)) {
        for (const auto& [group, sum] : sums->summary) {
            allocs += allocs_of(sum);
        }
    }
    return kEachPass + Duration{nodes * kNsPerNode + allocs * kNsPerAlloc} +
           Duration{static_cast<std::int64_t>(job_ns)};
}

}  // namespace nl::sched
