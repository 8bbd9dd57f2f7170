#pragma once
// What `job submit -resume` does about the inputs of an array: it keeps them, or with -reread it
// reads them again (docs/adr/0295-repairing-arrays.md).

#include "cli/submit/input_changes.h"
#include "cli/submit/input_stamps.h"
#include "cli/submit/submitted_files.h"
#include "cli/submit/submitted_job.h"

namespace nl::cli {

struct RereadInputs {
    /// Its inputs are those of `changes`.
    SubmittedFiles files;
    InputChanges changes;
    EditedInputs edited;

    bool has_changes() const { return !changes.is_empty() || !edited.changed.empty(); }
};

/// Reads the job's source, or the one in the flags, and checks the result as a submission would.
Result<RereadInputs> reread_inputs(Context& context, Api& api, const SubmittedJob& submitted);

/// Warns if the source of a job that keeps its inputs has changed.
void mention_changed_source(const Context& context, const SubmittedJob& submitted);

/// Says what changes, and names the running items whose inputs are gone.
Result<void> announce_input_changes(
    const Context& context, Api& api, const SubmittedJob& submitted, const RereadInputs& reread
);

/// Makes sure that the items of the edited files run again.
Result<void> discard_edited_results(
    Api& api, const SubmittedJob& submitted, const RereadInputs& reread
);

/// Lists each input, and why it would run or not. Without `reread`, the job keeps its inputs.
Result<int> print_resume_plan(
    const Context& context, Api& api, const SubmittedJob& submitted, const RereadInputs* reread
);

}  // namespace nl::cli
