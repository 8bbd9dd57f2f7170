// Rules of a job's multiregion block.
#include "jobspec/validate/findings.h"
#include "jobspec/validate/validate.h"

#include <algorithm>
#include <set>
#include <string>

namespace nl::jobspec {
namespace {

constexpr std::size_t kJobRegionsMax = 64;
/// A region's leader hears of the others every few seconds.
constexpr Duration kLostAfterMin = seconds(10);
constexpr Duration kStopAfterMin = seconds(30);
/// Between the last moment at which a region that is cut off begins to stop the job, and the first
/// at which another one starts it, beside what the tasks take to end.
constexpr Duration kTakeOverMargin = seconds(10);

/// What the slowest task takes to end.
Duration longest_end(const model::Job& job) {
    Duration longest;
    for (const model::TaskGroup& group : job.task_groups) {
        const Duration delay = group.shutdown_delay.value_or(Duration{});
        for (const model::Task& task : group.tasks) {
            longest = std::max(longest, delay + task.shutdown_delay + task.kill_timeout);
        }
    }
    return longest;
}

void check_failover(const model::Job& job, Mistakes& out) {
    const model::MultiregionFailover& failover = *job.multiregion->failover;
    const std::size_t regions = job.multiregion->regions.size();
    if (regions < 2) {
        out.add("Multiregion failover needs at least two regions");
    }
    if (job.type == "batch" || job.type == "sysbatch") {
        if (!job.periodic && !job.parameterized_job) {
            out.add(
                "Multiregion failover is for services and for periodic and parameterized jobs: a "
                "batch job that has ended would run again in the next region"
            );
        }
    }
    if (failover.lost_after < kLostAfterMin) {
        out.add("Multiregion failover lost_after must be at least {}", to_string(kLostAfterMin));
    }
    if (failover.stop_after.ns == 0) {
        return;
    }
    if (failover.stop_after < kStopAfterMin) {
        out.add(
            "Multiregion failover stop_after must be 0 or at least {}", to_string(kStopAfterMin)
        );
    }
    if (regions < 3) {
        out.add(
            "Multiregion failover stop_after needs at least three regions: of two, neither can "
            "tell "
            "whether the other one or the link between them is lost"
        );
    }
    const Duration least = failover.stop_after + longest_end(job) + kTakeOverMargin;
    if (failover.lost_after < least) {
        out.add(
            "Multiregion failover lost_after must be at least {}: stop_after, the time that the "
            "tasks take to end, and {}",
            to_string(least),
            to_string(kTakeOverMargin)
        );
    }
    if (job.type != "service" && job.type != "batch") {
        out.add("Multiregion failover stop_after can't be used with job type {}", quoted(job.type));
    }
    for (const model::TaskGroup& group : job.task_groups) {
        if ((group.disconnect && group.disconnect->lost_after.ns > 0) ||
            group.max_client_disconnect.value_or(Duration{}).ns > 0) {
            out.add(
                "Task group {} goes on running on nodes that are cut off (disconnect lost_after), "
                "which multiregion failover stop_after forbids",
                quoted(group.name)
            );
        }
    }
}

}  // namespace

void check_multiregion(const model::Job& job, Mistakes& out) {
    const model::Multiregion& block = *job.multiregion;
    if (block.regions.empty()) {
        out.add("Multiregion must name at least one region");
    }
    if (block.regions.size() > kJobRegionsMax) {
        out.add("Multiregion may name at most {} regions", kJobRegionsMax);
    }
    std::set<std::string> names;
    for (const model::MultiregionRegion& region : block.regions) {
        if (region.name.empty()) {
            out.add("Multiregion region must have a name");
        } else if (!names.insert(region.name).second) {
            out.add("Multiregion region {} is named twice", quoted(region.name));
        }
        if (region.count < 0) {
            out.add("Multiregion region {} can't have a negative count", quoted(region.name));
        }
        if (std::ranges::find(region.datacenters, "") != region.datacenters.end()) {
            out.add("Multiregion region {} names an empty datacenter", quoted(region.name));
        }
    }
    if (block.strategy) {
        if (block.strategy->max_parallel < 0) {
            out.add("Multiregion strategy max_parallel can't be negative");
        }
        if (!one_of(block.strategy->on_failure, {"", "fail_all", "fail_local"})) {
            out.add(
                "Multiregion strategy on_failure must be \"\", \"fail_all\" or \"fail_local\", not "
                "{}",
                quoted(block.strategy->on_failure)
            );
        }
    }
    if (block.failover) {
        check_failover(job, out);
    }
}

void multiregion_warnings(const model::Job& job, Mistakes& out) {
    const auto& failover = job.multiregion->failover;
    if (failover && failover->stop_after.ns == 0) {
        out.add(
            "A region that is cut off goes on running the job: it may run in two regions until "
            "they "
            "reach each other again. Multiregion failover stop_after rules that out"
        );
    }
}

}  // namespace nl::jobspec
