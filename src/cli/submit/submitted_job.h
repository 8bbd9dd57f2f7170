#pragma once
// What `job submit` does once its job is registered.

#include "cli/context.h"
#include "model/answers/item_responses.h"
#include "model/runs/submission.h"

#include <string>

namespace nl::cli {

/// The exit code if no node can run the job.
inline constexpr int kSubmitExitUnplaced = 2;

struct SubmittedJob {
    /// In the API's form, which keeps the fields that only newer servers know.
    Value job;
    /// The same job. It has at least one group, and each group has a task.
    model::Job spec;
    /// Where its results are downloaded.
    std::string directory;
    bool downloads{true};
    /// True if it was resumed while items were running, which may have other limits than the rest.
    bool has_older_items{};

    /// Returns true if `job submit` can attach to it and resume it.
    bool has_one_task() const { return spec.task_groups.size() == 1 && group().tasks.size() == 1; }
    const model::TaskGroup& group() const { return spec.task_groups.front(); }
    const model::Task& task() const { return group().tasks.front(); }
};

Result<SubmittedJob> submitted_job_of(Value job, std::string directory = ".");

/// Records one of the notes of model/runs/submission.h.
Result<void> add_submission_note(
    Api& api, const SubmittedJob& submitted, const model::ScalingEvent& note
);

/// Waits until the items of a stopped or cancelled job have exited, or their grace period is over.
/// Resumed items would otherwise start before a checkpoint is saved, or overwrite their results.
Result<void> await_stopped_items(const Context& context, Api& api, const SubmittedJob& submitted);

/// Marks successful items, so that they run again when the job is resumed as a new version.
Result<void> discard_results(
    Api& api, const SubmittedJob& submitted, const std::vector<model::JobItem>& items
);

/// Returns the command line that runs all of an ended job again.
std::string command_to_run_again(const Context& context, const SubmittedJob& submitted);

/// Prepares to resume an ended job: marks the successful items whose results cannot be read, so
/// that they run again, and says so. Returns true if there are any.
Result<bool> discard_lost_results(const Context& context, Api& api, const SubmittedJob& submitted);

/// Prints the job's ID and how to wait for it. Returns 2 if no node can run it, and otherwise 0.
int leave_submitted_job(const Context& context, Api& api, const SubmittedJob& submitted);

/// Waits until a batch job has ended, downloads its results and reports its failures. Returns the
/// exit code that the help of `job submit` describes. SIGINT ends the process, and leaves the job
/// running.
int wait_for_submitted_job(const Context& context, Api& api, const SubmittedJob& submitted);

/// Returns the exit code for a job with a session that has ended, and names a limit that ended it.
Result<int> exit_code_of_session(const Context& context, Api& api, const SubmittedJob& submitted);

}  // namespace nl::cli
