#include "client/alloc/task_order.h"

#include <algorithm>

namespace nl::client {
namespace {

TaskTurn ask(const TaskSeen& other, const std::string& until, bool serves) {
    const bool skipped = other.dead && !other.started && !other.failed;
    bool holds = false;
    if (until == "failed") {
        holds = other.dead && other.failed;
    } else if (until == "completed") {
        holds = other.dead;
    } else if (until == "started") {
        holds = other.started;
    } else if (until == "succeeded") {
        holds = other.dead && !other.failed && !skipped;
    } else if (until == "healthy" || (until.empty() && serves)) {
        holds = other.healthy;
    } else {
        holds = other.dead && !other.failed;
    }
    return holds ? TaskTurn::Now : other.dead ? TaskTurn::Never : TaskTurn::Wait;
}

const TaskSeen* find_task(std::span<const TaskSeen> all, const std::string& name) {
    const auto at =
        std::ranges::find_if(all, [&](const TaskSeen& one) { return one.task->name == name; });
    return at == all.end() ? nullptr : &*at;
}

}  // namespace

TaskTurn turn_of(const model::Task& task, std::span<const TaskSeen> all, bool runs_to_end) {
    TaskTurn turn = TaskTurn::Now;
    for (const model::Dependency& dependency : task.after) {
        const TaskSeen* other = find_task(all, dependency.name);
        if (other == nullptr) {
            continue;
        }
        const auto& lifecycle = other->task->lifecycle;
        const bool is_main = !lifecycle || lifecycle->hook.empty();
        const bool serves = is_main ? !runs_to_end : lifecycle->sidecar;
        const TaskTurn one = ask(*other, dependency.until, serves);
        if (one == TaskTurn::Never) {
            return one;
        }
        turn = one == TaskTurn::Wait ? one : turn;
    }
    return turn;
}

std::set<std::string> after_failure(std::span<const TaskSeen> all) {
    std::set<std::string> out;
    bool grows = true;
    while (grows) {
        grows = false;
        for (const TaskSeen& one : all) {
            const auto& lifecycle = one.task->lifecycle;
            const bool is_main = !lifecycle || lifecycle->hook.empty();
            if (one.dead || !is_main || out.contains(one.task->name)) {
                continue;
            }
            const bool follows =
                std::ranges::any_of(one.task->after, [&](const model::Dependency& dependency) {
                    const TaskSeen* other = find_task(all, dependency.name);
                    return out.contains(dependency.name) ||
                           (other != nullptr && other->dead && other->failed &&
                            (dependency.until == "failed" || dependency.until == "completed"));
                });
            if (follows) {
                out.insert(one.task->name);
                grows = true;
            }
        }
    }
    return out;
}

}  // namespace nl::client
