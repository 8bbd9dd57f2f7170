#include "client/hooks/task_hooks.h"

#include "model/runs/submission.h"

#include <array>
#include <span>
#include <utility>

namespace nl::client {

std::vector<std::unique_ptr<TaskHook>> make_task_hooks(const HookInputs& inputs) {
#define NL_LIST_HOOK(make) make,
    constexpr std::array kMakers{NL_TASK_HOOKS(NL_LIST_HOOK)};
#undef NL_LIST_HOOK
    std::vector<std::unique_ptr<TaskHook>> hooks;
    // Root creates no file for such a task, and fetches nothing for it but its environment.
    constexpr std::array kSubmitterMakers{
        make_validate_hook, make_logs_hook, make_resources_hook, make_submitter_hook, make_devices_hook
    };
    using Makers = std::span<const decltype(kMakers)::value_type>;
    const bool is_submitters = model::is_submitter_task(inputs.task);
    for (const auto make : is_submitters ? Makers(kSubmitterMakers) : Makers(kMakers)) {
        if (auto hook = make(inputs)) {
            hooks.push_back(std::move(hook));
        }
    }
    return hooks;
}

}  // namespace nl::client
