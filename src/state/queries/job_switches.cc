#include "state/queries/job_switches.h"

namespace nl::state {

WallTime suspended_until(const Snapshot& snapshot, const model::Job& job) {
    const auto* row = job.periodic ? snapshot.periodic_launch(job.namespace_, job.id) : nullptr;
    return row == nullptr ? WallTime{} : row->suspended_until;
}

std::string maintenance_path(std::string_view ns, std::string_view job) {
    return std::string(kMaintenancePrefix).append(ns).append("/").append(job);
}

bool is_in_maintenance(const Snapshot& snapshot, const model::Job& job) {
    return snapshot.variable(kMaintenanceNamespace, maintenance_path(job.namespace_, job.id)) !=
           nullptr;
}

std::vector<std::shared_ptr<const model::Job>> jobs_in_maintenance(const Snapshot& snapshot) {
    std::vector<std::shared_ptr<const model::Job>> out;
    for (const VariableRow& row : snapshot.variables(kMaintenanceNamespace, kMaintenancePrefix)) {
        const std::string_view name =
            std::string_view(row.meta.path).substr(kMaintenancePrefix.size());
        const std::size_t slash = name.find('/');
        if (auto job = snapshot.job(name.substr(0, slash), name.substr(slash + 1))) {
            out.push_back(std::move(job));
        }
    }
    return out;
}

}  // namespace nl::state
