#pragma once
// Selects the local files of `job submit`: the inputs, the upload, and the patterns of results.

#include "cli/context.h"
#include "cli/deploy/project_files.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::cli {

/// Has the user's files that results have replaced. It is not uploaded.
inline constexpr const char* kEditedResultsDirectory = ".edited-results";

struct SubmittedFiles {
    /// The absolute path that corresponds to the command's working directory.
    std::string directory{};
    std::vector<std::string> inputs{};
    std::vector<std::string> collect{};
    /// Unset without -upload.
    std::optional<std::vector<ProjectEntry>> upload{};
};

/// Reads -upload, -each, -each-line and -collect. It warns about files that it leaves out.
Result<SubmittedFiles> select_submitted_files(const Context& context);

}  // namespace nl::cli
