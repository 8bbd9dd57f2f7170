#pragma once
// Selects a directory's job file and environment, and gathers the facts from which
// release/target.h decides which job a command means. `deploy` and the everyday commands share it.

#include "cli/context.h"
#include "release/target.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::cli {

inline constexpr const char* kEnvironmentVariable = "NOMAD_LITE_ENVIRONMENT";

FlagSpec environment_flag();

/// Returns the value of -environment or of its variable, which is empty for production; nothing if
/// neither is set.
Result<std::optional<std::string>> given_environment(const Context& context);

/// Returns the names of the files among which `deploy` chooses. Those of databases and of
/// environments other than production are left out.
Result<std::vector<std::string>> job_files_in(const std::string& directory);

struct ProjectSelection {
    /// Empty for production.
    std::string environment{};
    /// The job file, which need not exist; empty if its name is not known yet.
    std::string path{};
    /// For another environment: the project's name and production's job file, if they are known.
    std::string project{};
    std::string production_path{};
};

/// Reads -file, -name and -environment if the command has them. Errors: several job files, or flags
/// that contradict each other.
Result<ProjectSelection> select_project(const Context& context, const std::string& directory);

/// Returns the facts that the command line gives about the job `draft` of a job file.
release::TargetFacts command_facts(const Context& context, const Api& api, Doc draft);

struct TargetQuery {
    std::string directory{};
    std::string file_text{};
    /// The job in the cluster, or null.
    Doc registered{};
};
/// Completes `facts` from the directory and the cluster, and decides.
Result<release::Target> decide_target(
    const Context& context, Api& api, release::TargetFacts facts, const TargetQuery& query
);
/// Returns the error for a doubt, with the command for each meaning.
std::unexpected<Error> doubt_error(const Context& context, const release::Target& target, Doc job);

/// Returns the command line with `flags` and the job's name inserted, and without secrets. Both may
/// be empty.
std::string command_naming_job(
    const Context& context, const std::string& job, const std::string& flags = ""
);
std::string address_without_password(std::string address);
/// Returns the command that deploys that environment, for a hint.
std::string deploy_command_for(const Context& context, const std::string& environment);

}  // namespace nl::cli
