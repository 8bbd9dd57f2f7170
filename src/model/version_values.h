#pragma once
// Where the values that `deploy` has imported for a job version are stored. The rules for reading
// them are in release/version_values.h.

#include <string>
#include <string_view>

namespace nl::model {

/// The key of a job's `meta` that names the version's value set. Only the servers choose its value.
/// A change of it replaces no task, because the tasks that read a changed item have their own mark.
inline constexpr const char* kValueSetMeta = "deploy_value_set";

/// No policy grants access to these variables.
inline constexpr std::string_view kValueSetsPrefix = "nomad/private/values/";

/// Returns the path of a value set's variable. With an empty `set`, it is the prefix of them all.
inline std::string value_set_path(std::string_view job, std::string_view set) {
    return std::string(kValueSetsPrefix).append(job).append("/").append(set);
}

}  // namespace nl::model
