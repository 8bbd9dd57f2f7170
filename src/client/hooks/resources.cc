// What the scheduler gave the task: cpu, memory, cores.

#include "client/hooks/task_hooks.h"
#include "model/runs/item_weight.h"
#include "model/volume_backup.h"

#include <algorithm>

namespace nl::client {
namespace {

/// Backup jobs reserve no CPU, so that they fit on a full node. With the weight of that
/// reservation, busy tasks would starve a WAL archiver, or a restore that a user waits for.
constexpr std::int64_t kUrgentBackupCpuShares = 500;

bool is_urgent_backup(const model::TaskGroup& group) {
    return std::ranges::any_of(group.tasks, [](const model::Task& task) {
        return task.driver == model::kBackupDriver &&
               (task.name == model::kArchiveWal || task.name == model::kRestoreBackup);
    });
}

class ResourcesHook final : public TaskHook {
public:
    std::string_view name() const override { return "resources"; }

    HookResult prestart(TaskHookContext& c) override {
        if (c.task.resources) {
            c.spec.cpu_shares = c.task.resources->cpu;
            c.spec.memory_mb = c.task.resources->memory_mb;
            c.spec.memory_max_mb = c.task.resources->memory_max_mb;
        }
        if (!c.alloc.allocated_resources) {
            return std::vector<FileWork>{};
        }
        const auto at = c.alloc.allocated_resources->tasks.find(c.task.name);
        if (at == c.alloc.allocated_resources->tasks.end()) {
            return std::vector<FileWork>{};
        }
        if (at->second.cpu) {
            c.spec.cpu_shares =
                is_urgent_backup(c.group) ? kUrgentBackupCpuShares : at->second.cpu->cpu_shares;
            c.spec.cores = at->second.cpu->reserved_cores;
            if (const auto& item = at->second.cpu->item_cores) {
                c.spec.cores = item->cores;
                // The driver scales the weights of all items together, as other tasks come and go.
                c.spec.item_weight = model::full_item_weight(item->millicores);
            }
        }
        if (at->second.memory) {
            c.spec.memory_mb = at->second.memory->memory_mb;
            c.spec.memory_max_mb = at->second.memory->memory_max_mb;
        }
        return std::vector<FileWork>{};
    }
};

}  // namespace

std::unique_ptr<TaskHook> make_resources_hook(const HookInputs& /*inputs*/) {
    return std::make_unique<ResourcesHook>();
}

}  // namespace nl::client
