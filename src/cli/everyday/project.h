#pragma once
// The project of the working directory: the job that `deploy` would update here.

#include "cli/context.h"
#include "cli/deploy/project_selection.h"

#include <optional>
#include <string>

namespace nl::cli {

struct DirectoryProject {
    /// The job as its file has it; null for an environment without a file.
    Value draft{};
    std::string id{};
    std::string file_name{};
    std::string file_text{};
    /// Empty for production.
    std::string environment{};
    /// What the command line and the file say about the job.
    release::TargetFacts facts{};
    /// The flag's, or else the file's own, or else those of the connection.
    std::string namespace_{};
    std::string region{};
    /// Null if the cluster has no such job.
    Value registered{};

    /// Returns the job that runs, or else the one in the file.
    Doc job() const { return registered.is_null() ? Doc(draft) : Doc(registered); }
};

enum class ProjectSearch : unsigned char {
    /// For hints and completion, which must be quick.
    JobFileOnly,
    /// A checkout without a job file counts too, if the cluster has the job that it would generate.
    AsDeploy,
};

/// Returns nothing outside a project. It reads the flags -file and -environment if the command has
/// them. Errors: several job files, one that cannot be parsed, or a job that another
/// project deployed.
Result<std::optional<DirectoryProject>> find_project(const Context& context, ProjectSearch search);

FlagSpec project_file_flag();

/// Returns the job's name from the directory's job file, without a request; empty if there is none.
std::string local_job_name(const Environment& environment);

}  // namespace nl::cli
