#include "server/version_values.h"

#include "model/version_values.h"
#include "release/version_values.h"

namespace nl::server {

std::string job_variable_path(std::string_view job) {
    return std::string("nomad/jobs/").append(job);
}

const std::string& values_owner(const model::Job& job) {
    return job.parent_id.empty() ? job.id : job.parent_id;
}

const state::VariableRow* value_set_of(const state::Snapshot& snapshot, const model::Job& version) {
    const auto set = version.meta.find(model::kValueSetMeta);
    // A slash would lead to the sets of a job whose ID continues after it.
    if (set == version.meta.end() || set->second.contains('/')) {
        return nullptr;
    }
    return snapshot.variable(
        version.namespace_, model::value_set_path(values_owner(version), set->second)
    );
}

const state::VariableRow* value_set_for_reader(
    const state::Snapshot& snapshot, const state::VariableRow& variable, const model::Job* reader
) {
    const std::string prefix = job_variable_path("");
    if (!variable.meta.path.starts_with(prefix)) {
        return nullptr;
    }
    const std::string owner = variable.meta.path.substr(prefix.size());
    if (reader != nullptr && reader->namespace_ == variable.meta.namespace_ &&
        values_owner(*reader) == owner) {
        // A child may outlive the version that launched it, and a one-off command names no set.
        const state::VariableRow* own = value_set_of(snapshot, *reader);
        if (own != nullptr || reader->parent_id.empty()) {
            return own;
        }
    }
    const auto current = snapshot.job(variable.meta.namespace_, owner);
    return current != nullptr && current->parent_id.empty() ? value_set_of(snapshot, *current)
                                                            : nullptr;
}

Result<StringMap> items_through_set(
    const state::VariableRow& variable,
    StringMap items,
    const state::VariableRow* set,
    const OpenItems& open
) {
    if (set == nullptr) {
        return items;
    }
    NL_TRY(StringMap values, open(*set));
    return release::items_for_version(
        {std::move(items), variable.meta.modify_index.value},
        {std::move(values), set->meta.modify_index.value}
    );
}

}  // namespace nl::server
