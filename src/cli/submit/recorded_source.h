#pragma once
// An array records where its inputs came from in its labels, so that -resume can read them again.

#include "cli/submit/submitted_files.h"
#include "cli/submit/submitted_job.h"

namespace nl::cli {

/// Replaces the record in the job, if its servers accept labels. Standard input, a pipe and the
/// values of -each-value cannot be read again, so they leave no source.
void record_input_source(const SubmittedFiles& files, bool is_here, Value& job);

/// Returns the selection that reads the job's inputs as its submission did. Its source has no flag
/// if none is recorded, and its directory is "" if that of an upload is not.
FileSelection recorded_selection(const SubmittedJob& submitted);

}  // namespace nl::cli
