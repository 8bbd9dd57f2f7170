#pragma once
// Reads -stdout and -stderr, and refuses names with which items would destroy data.

#include "cli/submit/here_options.h"
#include "cli/submit/submitted_files.h"
#include "model/runs/submission.h"

namespace nl::cli {

/// Fails if a name is an input or a directory, or if two items would write to one file.
Result<ItemFiles> read_output_flags(const Context& context, const SubmittedFiles& files);

/// Makes the same checks for the inputs with which an array of -here is to be resumed. `command` is
/// its command with the placeholders.
Result<void> check_output_files(
    const model::Submission& submission, const std::string& command, const SubmittedFiles& files
);

}  // namespace nl::cli
