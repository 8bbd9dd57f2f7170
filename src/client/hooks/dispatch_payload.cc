// The payload of a dispatched job, written to local/<file> where the task asks for it.

#include "client/hooks/task_hooks.h"

namespace nl::client {
namespace {

class DispatchPayloadHook final : public TaskHook {
public:
    std::string_view name() const override { return "dispatch_payload"; }

    HookResult prestart(TaskHookContext& c) override {
        if (!c.task.dispatch_payload || c.task.dispatch_payload->file.empty() ||
            c.alloc.job->payload.bytes.empty()) {
            return std::vector<FileWork>{};
        }
        return std::vector<FileWork>{env::WriteTaskFile{
            c.alloc.id,
            c.task.name,
            "local/" + c.task.dispatch_payload->file,
            c.alloc.job->payload.bytes,
            0755,
            -1,
            -1,
            c.task.user
        }};
    }
};

}  // namespace

std::unique_ptr<TaskHook> make_dispatch_payload_hook(const HookInputs& /*inputs*/) {
    return std::make_unique<DispatchPayloadHook>();
}

}  // namespace nl::client
