#include "server/verdicts/role_services.h"

#include <algorithm>

namespace nl::server::verdicts {
namespace {

bool decides_health(const model::Service& service) {
    return std::ranges::any_of(service.checks, [&](const model::ServiceCheck& check) {
        return (check.on_update.empty() ? service.on_update : check.on_update) != "ignore";
    });
}

}  // namespace

ServiceNames role_services(const model::Job& job) {
    ServiceNames out;
    for (const model::TaskGroup& group : job.task_groups) {
        ServiceNames selecting;
        bool has_health_check = false;
        const auto add = [&](const auto& services) {
            for (const model::Service& service : services) {
                if (decides_health(service)) {
                    has_health_check = true;
                } else if (!service.checks.empty()) {
                    selecting.insert(service.name);
                }
            }
        };
        add(group.services);
        for (const model::Task& task : group.tasks) {
            add(task.services);
        }
        if (has_health_check) {
            out.merge(selecting);
        }
    }
    return out;
}

}  // namespace nl::server::verdicts
