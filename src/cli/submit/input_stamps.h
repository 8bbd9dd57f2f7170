#pragma once
// Finds the files of -each that have changed since their items succeeded
// (docs/adr/0295-repairing-arrays.md).

#include "cli/submit/submitted_files.h"
#include "cli/submit/submitted_job.h"
#include "model/answers/item_responses.h"

namespace nl::cli {

/// Returns the size, the time and, for a small file, the checksum of each input that is a file.
Value::Map stamp_inputs(const SubmittedFiles& files);

struct EditedInputs {
    /// The successful items whose files have changed.
    std::vector<model::JobItem> changed{};
    /// Those whose files may have: they are too large for a checksum, and have only another time.
    std::vector<model::JobItem> touched{};
    /// The stamps to record once the job is resumed.
    Value::Map stamps{};
};

Result<EditedInputs> find_edited_inputs(
    Api& api, const SubmittedJob& submitted, const SubmittedFiles& files
);

/// Lets -touched or the user decide whether the touched items join the changed ones. Fails if
/// nobody can be asked.
Result<void> decide_touched_inputs(const Context& context, EditedInputs& edited);

}  // namespace nl::cli
