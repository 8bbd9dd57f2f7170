#include "api/jobs/change_mode_default.h"

namespace nl::api {

void choose_change_modes(model::JobSpec& job, const Context& context) {
    const std::string& mode = context.agent->limits.job_change_mode_default;
    const std::string type = job.type.value_or("");
    const bool has_update = type.empty() || type == "service" || type == "system";
    if (mode.empty() || !has_update || !context.state) {
        return;
    }
    for (auto& group : job.task_groups) {
        if (group.type == "batch") {
            continue;
        }
        for (auto& task : group.tasks) {
            for (model::TemplateSpec& one : task.templates) {
                if (!one.change_mode && !one.change_signal && !one.change_script) {
                    one.change_mode = mode;
                }
            }
        }
    }
}

}  // namespace nl::api
