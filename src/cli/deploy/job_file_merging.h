#pragma once
// Brings an edited job file up to date with its project, as release/job_file_merge.h plans.

#include "cli/deploy/compose_project.h"
#include "cli/deploy/deploy_output.h"
#include "release/job_file_merge.h"

#include <optional>
#include <string>

namespace nl::cli {

struct JobFileMerge {
    /// The file as the user left it.
    std::string original{};
    release::MergedFile result{};
    /// The Compose project that the result matches, if it is one.
    std::optional<ComposeProject> project{};
    /// The Dockerfile that is generated with it; empty if there is none.
    std::string dockerfile{};
    /// See recall_preview_flags().
    std::string preview_flags{};
};

/// Writes nothing. Returns nullopt if it is not known what `file` was generated as. `job` is the
/// job's name in it.
Result<std::optional<JobFileMerge>> merge_with_project(
    const Context& context,
    Api& api,
    const std::string& directory,
    const JobFile& file,
    const std::string& job
);

/// Returns a message with both sides of each conflict, and the ways to resolve them.
std::string describe_conflicts(const std::string& file, const release::MergedFile& merged);

/// Keeps a copy of the original, writes the result, and prints the difference. A preview only
/// prints.
Result<void> write_merged_file(
    const Context& context, const std::string& path, const JobFileMerge& merge
);

}  // namespace nl::cli
