#pragma once
// An environment is a lasting copy of a project, such as "staging". The plain project is the
// environment "production", whose name is empty in all of these functions.

#include "base/error.h"
#include "base/value.h"
#include "detect/application.h"
#include "model/job/job.h"
#include "release/project.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::release {

inline constexpr std::string_view kProduction = "production";

/// Validates a name that the user gave, and returns it; empty for kProduction.
Result<std::string> read_environment_name(std::string_view name);

/// Returns "PROJECT--ENVIRONMENT". No preview, database or -name has two dashes in a row, so the
/// job, its variable and its volumes cannot be theirs.
std::string environment_job(std::string_view project, std::string_view environment);

struct EnvironmentJob {
    std::string project{};
    std::string environment{};
};
/// The inverse of environment_job(). Any other job is the production of a project with its name.
EnvironmentJob split_environment_job(std::string_view job);

/// Returns the options with which a new environment starts: those of production that describe the
/// application, and none that lead to its host names, values or data.
detect::DeployOptions options_for_environment(const detect::DeployOptions& production);

/// Names what the job of an environment would use that is production's, such as "the port 5432".
/// `production` has its job as it is registered, and as its file describes it.
std::vector<std::string> shared_with_production(
    const model::Job& copy, const Project& project, const std::vector<model::Job>& production
);

/// Returns a record of the build arguments that shows their names, but not their values.
std::string describe_build_arguments(const std::vector<std::string>& builder_flags);
/// Returns the names of the arguments that differ between two such records.
std::vector<std::string> differing_build_arguments(std::string_view one, std::string_view other);

}  // namespace nl::release
