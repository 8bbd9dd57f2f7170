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

enum class InputMode : unsigned char { Here, Uploaded, NamesOnly };

struct SubmittedFiles {
    /// The absolute path that corresponds to the command's working directory.
    std::string directory{};
    std::vector<std::string> inputs{};
    /// The names of the columns, if the inputs are rows (model/runs/item_row.h).
    std::vector<std::string> columns{};
    std::vector<std::string> collect{};
    /// Unset without -upload.
    std::optional<std::vector<ProjectEntry>> upload{};
};

/// Reads -upload, -each, -each-line, -each-row and -collect. It warns about files that it leaves
/// out.
Result<SubmittedFiles> select_submitted_files(const Context& context);

/// Returns the inputs that these patterns of -each give in `directory`, which is an absolute path.
/// A pattern without a match is an error.
Result<std::vector<std::string>> match_inputs(
    const Context& context,
    const std::string& directory,
    const std::vector<std::string>& patterns,
    InputMode mode
);

}  // namespace nl::cli
