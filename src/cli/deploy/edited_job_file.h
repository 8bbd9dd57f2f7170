#pragma once
// Finds the changes of a compose project that an edited job file keeps from applying. A generated
// file records a hash of each setting, which separates the user's edits from those changes.

#include "cli/deploy/deploy_output.h"
#include "detect/application.h"
#include "release/job_file_merge.h"

#include <string>

namespace nl::cli {

/// Returns the value for DeployOptions::setting_hashes.
std::string hash_settings(const std::string& generated);

/// Says which lines of the two files have one of `setting_hashes`.
release::MergeBase base_from_settings(
    const std::string& setting_hashes, const std::string& edited, const std::string& generated
);

/// What is known about a project whose job file has no hashes.
struct ProjectChanges {
    bool has_changed_files{};
    bool has_variable_images{};
};

/// Fails with the difference unless `file` has every change from the project that `earlier` was
/// recorded for to the one that `generated` was converted from.
Result<void> check_edited_job_file(
    const JobFile& file,
    const detect::DeployOptions& earlier,
    const std::string& generated,
    const ProjectChanges& changes
);

}  // namespace nl::cli
