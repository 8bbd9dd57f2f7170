// The task's directory: local/, secrets/, tmp/.

#include "client/hooks/task_hooks.h"

namespace nl::client {

env::MakeTaskDir task_directory(
    const model::Allocation& alloc, const model::Task& task, bool only_missing
) {
    return {
        alloc.id,
        task.name,
        task.user,
        task.resources ? task.resources->secrets_mb : 0,
        // Following a link would take access to the directory that has all tasks' secrets.
        !has_own_files(task.driver) &&
            ((task.driver != "qemu" && task.driver != "raw_exec") || task.user.empty()),
        only_missing,
        !has_own_files(task.driver)
    };
}

namespace {

class TaskDirHook final : public TaskHook {
public:
    std::string_view name() const override { return kTaskDirHook; }

    HookResult prestart(TaskHookContext& c) override {
        c.spec.alloc_dir = c.paths.alloc_dir;
        c.spec.task_dir = c.paths.task_dir;
        c.spec.user = c.task.user;
        return std::vector<FileWork>{task_directory(c.alloc, c.task, false)};
    }
};

}  // namespace

std::unique_ptr<TaskHook> make_task_dir_hook(const HookInputs& /*inputs*/) {
    return std::make_unique<TaskDirHook>();
}

}  // namespace nl::client
