#include "state/apply/version_values.h"

#include "model/version_values.h"
#include "state/commands/settings.h"

#include <set>

namespace nl::state {

void prune_value_sets(Applying& a, const std::string& ns, const std::string& job) {
    const std::string prefix = model::value_set_path(job, "");
    // The names of sets are hexadecimal, so this follows all of them.
    const std::string end = prefix + "g";
    std::set<std::string> unused;
    for (const VariableRow& row :
         a.tables().variables.range<VariableByPath>({ns, prefix, {}}, {ns, end, {}})) {
        // The others belong to a job whose ID continues after a slash.
        if (row.meta.path.find('/', prefix.size()) == std::string::npos) {
            unused.insert(row.meta.path);
        }
    }
    if (unused.empty()) {
        return;
    }
    for (const JobVersionRow& row :
         a.tables().job_versions.range<VersionById>({ns, job, 0}, {ns, job, UINT64_MAX})) {
        if (const auto set = row.job->meta.find(model::kValueSetMeta); set != row.job->meta.end()) {
            unused.erase(prefix + set->second);
        }
    }
    for (const std::string& path : unused) {
        commands::VariableApply removal{.op = commands::VariableOp::Delete};
        removal.variable.meta.namespace_ = ns;
        removal.variable.meta.path = path;
        // Only a lock could prevent this, and no request can lock that path.
        static_cast<void>(commands::apply(a, removal));
    }
}

}  // namespace nl::state
