#include "api/runs/held_time.h"

#include "model/runs/steps.h"
#include "state/queries/job_allocs.h"
#include "state/queries/quotas.h"

#include <algorithm>

namespace nl::api {
namespace {

/// A record does not name its node, so a share of the CPU is converted at the speed of any node.
double cores_per_mhz(const state::Snapshot& snapshot) {
    for (const model::Node& node : snapshot.nodes()) {
        if (node.node_resources && node.node_resources->cpu &&
            node.node_resources->cpu->cpu_shares > 0) {
            const auto& cpu = *node.node_resources->cpu;
            return static_cast<double>(cpu.total_cpu_cores) / static_cast<double>(cpu.cpu_shares);
        }
    }
    return 0;
}

}  // namespace

void add_held_time(const Context& context, const state::VersionOfJob& version, model::JobRun& run) {
    const double core_share = cores_per_mhz(context.state);
    const auto add = [&](Duration time, std::int64_t millicores, std::int64_t mhz, std::int64_t gpus
                     ) {
        const double held = std::max(time.seconds(), 0.0);
        run.core_seconds +=
            held * (millicores > 0 ? static_cast<double>(millicores) / model::kMillicoresPerCore
                                   : static_cast<double>(mhz) * core_share);
        run.gpu_seconds += held * static_cast<double>(gpus) / model::kWholeDevicePercent;
    };
    for (const model::ItemRecord& record :
         state::item_records(context.state.tables(), run.namespace_, run.id, version)) {
        const model::ItemGroup& group = *record.group;
        if (!record.started.is_zero()) {
            add(record.ended - record.started,
                group.millicores,
                group.cpu,
                group.gpus.value_or(group.devices));
        }
    }
    state::visit_allocs_of_job(
        context.state,
        run.namespace_,
        run.id,
        [&](const state::AllocView& alloc) {
            if (alloc.holds_resources() && state::version_of_job(alloc.job()) == version &&
                model::runs_to_completion(alloc.job(), alloc.group())) {
                const state::HeldResources held = state::held_by(alloc);
                if (const WallTime start = first_task_start(alloc); !start.is_zero()) {
                    add(context.wall - start,
                        held.all_millicores(),
                        held.sum.cpu,
                        state::held_devices(held, "gpu"));
                }
            }
        }
    );
}

WallTime first_task_start(const state::AllocView& alloc) {
    WallTime first;
    for (const auto& [name, task] : alloc.task_states()) {
        if (task.started_at.unix_ns > 0 && (first.is_zero() || task.started_at < first)) {
            first = task.started_at;
        }
    }
    return first;
}

}  // namespace nl::api
