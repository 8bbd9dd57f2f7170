#pragma once
// A submission is a batch job that `job submit`, `job shell` or a Slurm command has created. It is
// stored as an ordinary job, with keys in its meta and notes in its scaling events (submitted.h).
// The command line, the servers and the nodes read those only through this file.

#include "model/job/job.h"
#include "model/job/job_records.h"

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace nl::model {

/// Any job can be read as one. For other jobs, `is_submitted` and `runs_as_submitter` are false.
struct Submission {
    bool is_submitted{};
    /// The command that created it was going to wait for its end.
    bool is_awaited{};
    /// Its only group runs as its submitter, as with `-here`.
    bool runs_as_submitter{};
    /// Its only group has a list of inputs.
    bool is_array{};
    /// The `max_parallel` that the command has chosen by default. See kDefaultParallelMeta.
    std::optional<std::int64_t> default_parallel{};
    /// No more items start once so many have failed; 0 for no limit.
    std::int64_t max_failures{};
    /// The submitter's UID and the working directory, if it runs as its submitter.
    std::string uid{};
    std::string directory{};
    /// Templates (item_template.h) for the names of the output files, or "".
    std::string stdout_file{};
    std::string stderr_file{};
    /// The names of the columns, if its inputs are rows (item_row.h).
    std::vector<std::string> columns{};
    StringMap labels{};
};

Submission submission_of(const Job& job);

/// These are for code that has only a part of a job, or that runs for every allocation.
bool is_submitter_task(const Task& task);
bool runs_as_submitter(const TaskGroup& group);
/// Only a group that runs as its submitter may have an ephemeral disk without a size.
bool reserves_no_disk(const TaskGroup& group);

/// What commands have recorded about a submission without changing the job, which would start a new
/// run.
struct SubmissionNotes {
    /// A user has asked for the `max_parallel` that equals the default.
    bool has_explicit_parallel{};
    /// When a command last showed a failure to its user, or zero.
    Index failure_seen{};
    /// The IDs of the successful allocations of whose results no copy was found.
    std::set<std::string> lost_results{};
};

/// `events` are those of the job's group.
SubmissionNotes submission_notes(std::span<const ScalingEvent> events);

/// Each returns the event that records one of the notes.
ScalingEvent explicit_parallel_note();
ScalingEvent failure_seen_note();
ScalingEvent lost_results_note(Value::List alloc_ids);

}  // namespace nl::model
