// Read-only views of the node and its allocations, for metrics, tests and the agent's routes.
#include "client/alloc/alloc_runner.h"
#include "client/node.h"
#include "model/allocation/reserved_cpu.h"

#include <algorithm>
#include <string_view>

namespace nl::client {

void AllocRunner::add_tasks(std::vector<TaskSummary>& to) const {
    const model::Job& job = *alloc_->job;
    StringMap labels{
        {"job", job.name},
        {"task_group", alloc_->task_group},
        {"alloc_id", alloc_->id.str()},
        {"namespace", alloc_->namespace_}
    };
    if (!job.parent_id.empty()) {
        labels["parent_id"] = job.parent_id;
        using Child = std::pair<std::string_view, const char*>;
        for (const auto& [sign, label] :
             {Child{"/dispatch-", "dispatch_id"}, Child{"/periodic-", "periodic_id"}}) {
            if (const std::size_t at = job.name.find(sign); at != std::string::npos) {
                labels[label] = job.name.substr(at + sign.size());
            }
        }
    }
    const model::TaskGroup* group = nullptr;
    for (const model::TaskGroup& each : job.task_groups) {
        group = each.name == alloc_->task_group ? &each : group;
    }
    for (const auto& runner : tasks_) {
        const model::Task& task = runner->task();
        const model::TaskState& state = runner->state();
        TaskSummary one;
        one.max_run = group != nullptr ? group->max_run_duration.value_or(Duration{}) : Duration{};
        one.run_began = limits_.began();
        one.meta = task.meta;
        if (group != nullptr) {
            one.meta.insert(group->meta.begin(), group->meta.end());
        }
        one.meta.insert(job.meta.begin(), job.meta.end());
        one.oom_kills = std::ranges::count_if(state.events, [](const model::TaskEvent& event) {
            const auto killed = event.details.find("oom_killed");
            return killed != event.details.end() && killed->second == "true";
        });
        one.id = {alloc_->id, task.name, runner->attempt()};
        one.driver = task.driver;
        one.running = runner->running();
        one.labels = labels;
        one.labels["task"] = task.name;
        if (const auto& given = alloc_->allocated_resources) {
            const auto at = given->tasks.find(task.name);
            if (at != given->tasks.end() && at->second.cpu) {
                one.cpu = model::reserved_cpu(at->second);
            }
            if (at != given->tasks.end() && at->second.memory) {
                one.memory_mb = at->second.memory->memory_mb;
                one.memory_max_mb = at->second.memory->memory_max_mb;
            }
        }
        one.restarts = state.restarts;
        one.starts = state.started_at.is_zero() ? 0 : state.restarts + 1;
        one.failed = runner->dead() && state.failed;
        one.complete = runner->dead() && !state.failed;
        to.push_back(std::move(one));
    }
}

std::vector<AllocSummary> Node::allocs() const {
    std::vector<AllocSummary> out;
    for (const auto& [id, r] : runners_) {
        const model::AllocStatus status = r->status();
        AllocSummary one{
            .id = id,
            .job_id = r->alloc().job_id,
            .client_status = status.client_status,
            .stopping = r->stopping(),
            .terminal = r->terminal(),
            .is_disk_to_be_fetched = r->is_disk_to_be_fetched()
        };
        for (const auto& [name, state] : status.task_states) {
            ++one.tasks[state.state];
        }
        if (const auto& given = r->alloc().allocated_resources) {
            for (const auto& [name, task] : given->tasks) {
                one.cpu += model::reserved_cpu(task);
                if (task.memory) {
                    one.memory_mb += task.memory->memory_mb;
                    one.memory_max_mb +=
                        std::max(task.memory->memory_mb, task.memory->memory_max_mb);
                }
            }
            one.disk_mb = given->shared ? given->shared->disk_mb : 0;
        }
        out.push_back(std::move(one));
    }
    return out;
}

std::vector<TaskSummary> Node::tasks() const {
    std::vector<TaskSummary> out;
    for (const auto& [id, r] : runners_) {
        r->add_tasks(out);
    }
    return out;
}

const model::Allocation* Node::alloc(const Uuid& id) const {
    const auto at = runners_.find(id);
    return at == runners_.end() ? nullptr : &at->second->alloc();
}

std::optional<model::AllocStatus> Node::alloc_status(const Uuid& id) const {
    const auto at = runners_.find(id);
    return at == runners_.end() ? std::nullopt : std::optional(at->second->status());
}

std::vector<TaskId> Node::running_tasks(const Uuid& alloc) const {
    const auto at = runners_.find(alloc);
    return at == runners_.end() ? std::vector<TaskId>{} : at->second->running_tasks();
}

}  // namespace nl::client
