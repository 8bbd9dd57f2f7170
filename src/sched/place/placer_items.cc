// Applies the room of failed services, and the faults of nodes, to the items of `job submit -here`.

#include "model/node_mounts.h"
#include "model/runs/submission.h"
#include "sched/place/placer_pass.h"
#include "sched/place/submitter_items.h"
#include "sched/turn.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::sched {
namespace {

bool has_item_delays(const Input& input, const model::Job& job) {
    return std::ranges::any_of(job.task_groups, model::runs_as_submitter) &&
           (input.turn == nullptr || !input.turn->is_eventual);
}

}  // namespace

void Placer::keep_rooms() {
    if (!has_item_delays(in_, job_)) {
        return;
    }
    for (std::uint32_t position = 0; position < candidates_.size(); ++position) {
        const model::Node& node = candidates_.node(position);
        for (state::KeptRoom room : state::kept_rooms(snapshot_, node.id, in_.now)) {
            // If another job has taken the service's MHz, items that need none must still fit.
            room.takes.cpu = gives_item_cores(node) ? 0 : room.takes.cpu;
            candidates_.use(position, room.takes, 1);
            kept_[position].push_back(room);
            touched_.insert(position);
        }
    }
}

void Placer::avoid_faulty_nodes(Pass& pass) const {
    if (!has_item_delays(in_, pass.job)) {
        return;
    }
    static const std::string kReason(kFaultyNodeConstraint);
    const auto avoid = [&](std::uint32_t position) {
        pass.feasible[position] = 0;
        pass.unique_why[position] = &kReason;
    };
    const auto& team = snapshot_.cluster_meta().team_settings;
    std::vector<std::uint32_t> sound;
    std::vector<std::uint32_t> without_mount;
    for (std::uint32_t position = 0; position < candidates_.size(); ++position) {
        const model::Node& node = candidates_.node(position);
        if (pass.feasible[position] == 0) {
            continue;
        }
        if (avoids_node(snapshot_, pass.job, node.id, in_.now)) {
            avoid(position);
        } else if (team && model::has_faulty_declared_mount(node.attributes, *team)) {
            without_mount.push_back(position);
        } else {
            sound.push_back(position);
        }
    }
    // Nobody knows which mounts an item reads, but without another node it is worth a try.
    if (!without_mount.empty() && std::ranges::any_of(sound, [&](std::uint32_t position) {
            RegexCache regexes;
            return is_large_enough(candidates_, position, pass.group, regexes);
        })) {
        std::ranges::for_each(without_mount, avoid);
    }
}

void Placer::explain_kept_rooms(const Pass& pass, model::AllocMetric& metric) {
    const NodeColumns& c = candidates_.columns;
    for (const auto& [i, rooms] : kept_) {
        state::ResourceSum kept;
        std::vector<Uuid> failed;
        for (const state::KeptRoom& room : rooms) {
            kept += room.takes;
            failed.push_back(room.alloc.id());
        }
        const std::int64_t cpu = pass.ask.cpu + (pass.extra_cpu.empty() ? 0 : pass.extra_cpu[i]);
        Rng rng(0);
        const bool would_fit =
            pass.feasible[i] != 0 && c.cpu_used[i] - kept.cpu + cpu <= c.cpu[i] &&
            c.memory_used[i] - kept.memory_mb + pass.ask.memory_mb <= c.memory[i] &&
            c.disk_used[i] - kept.disk_mb + pass.ask.disk_mb <= c.disk[i] &&
            make_use(i, failed).assign(pass.group, pass.base, regexes_, rng).has_value();
        if (!would_fit) {
            continue;
        }
        for (const state::KeptRoom& room : rooms) {
            metric
                .dimension_exhausted[fmt::format("{}{}", kKeptRoomDimension, room.alloc.job_id())] =
                1;
        }
    }
}

}  // namespace nl::sched
