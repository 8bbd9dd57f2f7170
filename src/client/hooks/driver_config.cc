// The environment and the driver's configuration, with every variable replaced. An unknown one
// stops the task here.

#include "client/hooks/task_hooks.h"

namespace nl::client {
namespace {

class DriverConfigHook final : public TaskHook {
public:
    std::string_view name() const override { return "driver_config"; }

    HookResult prestart(TaskHookContext& c) override {
        c.spec.env = c.env.variables();
        auto config = c.env.expand_config(Value(c.task.config));
        if (!config) {
            return std::unexpected(HookError{HookFailure::Validation, config.error().message});
        }
        c.spec.config = std::move(*config->as_map());
        return std::vector<FileWork>{};
    }
};

}  // namespace

std::unique_ptr<TaskHook> make_driver_config_hook(const HookInputs& /*inputs*/) {
    return std::make_unique<DriverConfigHook>();
}

}  // namespace nl::client
