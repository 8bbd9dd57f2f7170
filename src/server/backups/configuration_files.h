#pragma once
// Selects the files of a database's task that the check of a restored copy gets. Pure.

#include "model/job/task.h"

#include <string>
#include <vector>

namespace nl::server {

struct BindMount {
    /// A path on the node, or relative to the task's directory.
    std::string source;
    std::string target;
};

/// Returns true if the template has no actions, so that it renders as its own text.
bool is_literal_template(const model::Template& file);

struct ConfigurationFiles {
    std::vector<model::Template> templates;
    std::vector<model::TaskArtifact> artifacts;
    std::vector<BindMount> mounts;
};

/// `runs_user_command` leaves out the files that are likely to be secrets.
ConfigurationFiles configuration_files(const model::Task& task, bool runs_user_command);

}  // namespace nl::server
