#include "client/hooks/task_hooks.h"

#include <array>
#include <utility>

namespace nl::client {

std::vector<std::unique_ptr<TaskHook>> make_task_hooks(const HookInputs& inputs) {
#define NL_LIST_HOOK(make) make,
    constexpr std::array kMakers{NL_TASK_HOOKS(NL_LIST_HOOK)};
#undef NL_LIST_HOOK
    std::vector<std::unique_ptr<TaskHook>> hooks;
    for (const auto make : kMakers) {
        if (auto hook = make(inputs)) {
            hooks.push_back(std::move(hook));
        }
    }
    return hooks;
}

}  // namespace nl::client
