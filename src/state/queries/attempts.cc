#include "state/queries/attempts.h"

#include "model/runs/gang.h"
#include "state/queries/items.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <ranges>
#include <string_view>
#include <tuple>
#include <utility>

namespace nl::state {
namespace {

bool has_exited_by_itself(const model::TaskState& task) {
    for (const model::TaskEvent& event : task.events | std::views::reverse) {
        if (event.type == "Terminated") {
            return true;
        }
        if (event.type == "Killed" || event.type == "Restarting") {
            break;
        }
    }
    return false;
}

}  // namespace

bool has_done_its_work(const AllocView& alloc) {
    const bool is_complete = alloc.client_status() == model::AllocClientStatus::Complete;
    const bool has_served_its_leader = alloc.desired_description() == model::kStoppedByGangLeader;
    if (!is_complete || !alloc.server_terminal() || has_served_its_leader) {
        return is_complete;
    }
    // If it has been moved or replaced, its successor decides.
    const AllocDetails& details = alloc.details();
    if (alloc.desired_status() != model::AllocDesiredStatus::Stop ||
        details.desired_transition.migrate.value_or(false) || !details.next_allocation.is_nil()) {
        return false;
    }
    const auto states = alloc.task_states();
    const auto& tasks = alloc.group().tasks;
    const bool has_leader = std::ranges::any_of(tasks, &model::Task::leader);
    return std::ranges::all_of(tasks, [&](const model::Task& task) {
        const bool decides =
            has_leader ? task.leader : !task.lifecycle || task.lifecycle->hook.empty();
        const auto state = states.find(task.name);
        return !decides || (state != states.end() && has_exited_by_itself(state->second));
    });
}

std::vector<AllocView> deciding_attempts(const Snapshot& snapshot, const model::Job& job) {
    const auto rank = [](const AllocView& alloc) {
        const bool has_succeeded = alloc.client_status() == model::AllocClientStatus::Complete &&
                                   !alloc.server_terminal() && !is_complete_by_timeout(alloc);
        return std::pair(has_succeeded, alloc.create_index());
    };
    const bool is_per_node = job.type == "sysbatch" || job.type == "system";
    std::map<std::tuple<std::string_view, std::uint32_t, Uuid>, AllocView> by_instance;
    for (const AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
        if (alloc.job().version != job.version || alloc.job().create_index != job.create_index) {
            continue;
        }
        const auto [known, is_first] = by_instance.try_emplace(
            {alloc.group().name, alloc.name_index(), is_per_node ? alloc.node_id() : Uuid{}}, alloc
        );
        if (!is_first && rank(known->second) < rank(alloc)) {
            known->second = alloc;
        }
    }
    std::vector<AllocView> out;
    out.reserve(by_instance.size());
    for (const auto& [instance, alloc] : by_instance) {
        out.push_back(alloc);
    }
    const auto leads = [](const AllocView& alloc) {
        return std::ranges::any_of(alloc.group().tasks, &model::Task::leader);
    };
    const auto is_unfinished_leader = [&](const AllocView& alloc) {
        return leads(alloc) && !rank(alloc).first;
    };
    if (job.gang && std::ranges::any_of(out, leads) &&
        std::ranges::none_of(out, is_unfinished_leader)) {
        // The leaders have ended the gang, so it does not matter how the others stopped.
        std::erase_if(out, [&](const AllocView& alloc) { return !leads(alloc); });
    }
    return out;
}

}  // namespace nl::state
