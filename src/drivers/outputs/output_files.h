#pragma once
// Finds a step's output files and tracks the progress of their upload. Functions block and are
// thread-safe.

#include "base/codec.h"
#include "base/error.h"
#include "io/s3/s3_objects.h"
#include "model/runs/output.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::drivers {

struct OutputFile {
    /// The name in the store, such as "alloc/a.csv", "local/model" or "stdout".
    std::string name;
    /// The file is at `relative`, which must not escape the directory `base`.
    std::string base;
    std::string relative;
    /// It is a symlink that leads to no file in its own tree, so only its name is stored.
    bool is_omitted{false};
};

/// Lists the files to upload. Errors: InvalidArgument if a declared output is missing or there are
/// too many files.
Result<std::vector<OutputFile>> find_output_files(
    const model::OutputOrder& order, const std::string& directory
);

/// Concatenates the rotated files of a task's log stream into `file`, replacing it.
Result<void> join_log(
    const std::string& directory,
    const std::string& task,
    const std::string& stream,
    const std::string& file
);
/// Returns at most the last 4 KiB of the tasks' stderr.
std::string read_step_stderr_tail(const model::OutputOrder& order, const std::string& directory);

/// Returns the digest in lowercase hexadecimal. Errors: InvalidArgument.
Result<std::string> sha256_of_file(const std::string& file);

struct TakenFile {
    std::int64_t size{};
    std::string sha256;
    /// Unset in the progress that an earlier release saved.
    std::optional<std::int64_t> modify_time{};
    bool is_executable{};
    NL_FIELDS(TakenFile, (1, size), (2, sha256), (3, modify_time), (4, is_executable))
};

/// The progress of an upload, saved so that it can be resumed.
struct OutputProgress {
    model::OutputOrder order;
    Map<TakenFile> taken;
    /// The name and multipart state of the large file that is being uploaded.
    std::string current;
    io::S3Upload upload;
    /// True once the summary has also been uploaded.
    bool complete{};
    NL_FIELDS(OutputProgress, (1, order), (2, taken), (3, current), (4, upload), (5, complete))
};

/// Loads the saved progress, or returns a new record if it is missing or belongs to another
/// attempt. Errors: NotFound, only if `order` is null.
Result<OutputProgress> load_progress(const std::string& directory, const model::OutputOrder* order);
Result<void> save_progress(const std::string& directory, const OutputProgress& progress);

}  // namespace nl::drivers
