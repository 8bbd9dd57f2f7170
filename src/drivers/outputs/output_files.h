#pragma once
// The files of an allocation that its step wants to keep, and what is remembered while they are
// taken to the store. Blocks; any thread.

#include "base/codec.h"
#include "base/error.h"
#include "io/s3/s3_objects.h"
#include "model/runs/output.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::drivers {

struct OutputFile {
    /// As it is kept: "alloc/a.csv", "local/model", "stdout".
    std::string name;
    /// The directory that it may not lead out of, and the way from there.
    std::string base;
    std::string relative;
};

/// Errors: InvalidArgument for a name that nobody wrote, and for too many files.
Result<std::vector<OutputFile>> find_output_files(
    const model::OutputOrder& order, const std::string& directory
);

/// The task's log as one file, made anew at `file` of the pieces it was written in.
Result<void> join_log(
    const std::string& directory,
    const std::string& task,
    const std::string& stream,
    const std::string& file
);
/// The end of what the tasks wrote to standard error, 4 KiB at most.
std::string end_of_errors(const model::OutputOrder& order, const std::string& directory);

/// In lower case hexadecimal. Errors: InvalidArgument.
Result<std::string> sha256_of_file(const std::string& file);

struct TakenFile {
    std::int64_t size{};
    std::string sha256;
    NL_FIELDS(TakenFile, (1, size), (2, sha256))
};

/// Where the taking came to.
struct OutputProgress {
    model::OutputOrder order;
    Map<TakenFile> taken;
    /// Of a large file that is under way.
    std::string current;
    io::S3Upload upload;
    /// The summary is there, too.
    bool complete{};
    NL_FIELDS(OutputProgress, (1, order), (2, taken), (3, current), (4, upload), (5, complete))
};

/// Of another attempt, or none: a new one. Errors: NotFound only if `order` is null.
Result<OutputProgress> load_progress(const std::string& directory, const model::OutputOrder* order);
Result<void> save_progress(const std::string& directory, const OutputProgress& progress);

}  // namespace nl::drivers
