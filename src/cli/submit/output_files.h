#pragma once
// Reads -stdout and -stderr, and refuses names with which items would destroy data.

#include "cli/submit/here_options.h"
#include "cli/submit/submitted_files.h"

namespace nl::cli {

/// Fails if a name is an input or a directory, or if two items would write to one file.
Result<ItemFiles> read_output_flags(const Context& context, const SubmittedFiles& files);

}  // namespace nl::cli
