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

/// Where the inputs of an array come from.
struct InputSource {
    /// "each", "each-line", "each-row" or "each-value", or "" for a single command.
    std::string flag{};
    /// The flag's patterns, its file or its values.
    std::vector<std::string> values{};
    /// The value of -comments.
    std::string comments{};

    /// Returns the path of the list or table, "-" for standard input, or "".
    std::string file() const {
        return flag == "each-line" || flag == "each-row" ? values.at(0) : "";
    }
};

InputSource input_source_of_flags(const Context& context);

struct FileSelection {
    InputSource source{};
    InputMode mode{};
    /// The command's working directory on this machine.
    std::string directory{};
    std::vector<std::string> collect{};
    /// The command and the names of the output files, whose placeholders are checked against a
    /// table. They are empty if they were checked before.
    std::vector<std::string> words{};
    std::vector<std::string> outputs{};
};

/// Reads -here, -upload, -collect and the flags of InputSource.
Result<FileSelection> file_selection_of_flags(const Context& context);

struct SubmittedFiles {
    InputSource source{};
    /// The absolute path that corresponds to the command's working directory.
    std::string directory{};
    std::vector<std::string> inputs{};
    /// The names of the columns, if the inputs are rows (model/runs/item_row.h).
    std::vector<std::string> columns{};
    std::vector<std::string> collect{};
    /// Unset without -upload.
    std::optional<std::vector<ProjectEntry>> upload{};
};

/// Reads only the inputs, and leaves `upload` unset.
Result<SubmittedFiles> read_inputs(const Context& context, const FileSelection& selection);
/// Also lists the upload. It warns about files that it leaves out.
Result<SubmittedFiles> select_submitted_files(
    const Context& context, const FileSelection& selection
);

}  // namespace nl::cli
