#pragma once
// Jobs as Slurm's commands see them, and the selection of some by options.

#include "slurm/options.h"
#include "slurm/values.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::slurm {

enum class State : unsigned char {
    Pending,
    Running,
    Completing,
    Completed,
    Failed,
    Cancelled,
    Timeout,
    OutOfMemory,
    NodeFail,
};

/// Returns PENDING, and its code PD.
std::string state_name(State state);
std::string state_code(State state);
constexpr bool has_ended(State state) {
    return state > State::Completing;
}

std::vector<State> unfinished_states();

/// A job without an array has one item. Times are those of LocalClock.
struct Item {
    std::int64_t number{};
    /// The place among the job's items, from 0, and the index that --array gave it.
    std::int64_t position{};
    std::int64_t index{};
    State state{};
    std::int64_t start{};
    std::int64_t end{};
    std::int64_t exit_code{};
    std::int64_t signal{};
    std::int64_t restarts{};
    std::int64_t peak_memory_bytes{};
    std::int64_t cpu_time_ms{};
    std::string node{};
    std::string allocation{};
};

struct Job {
    std::string id{};
    std::string namespace_{};
    std::int64_t number{};
    std::string user{};
    std::string uid{};
    std::string partition{};
    std::string directory{};
    /// What the submitter's options said, by their long names, with the script as "command".
    /// The label "sbatch" or "srun" tells which of them submitted the job.
    Options labels{};
    std::int64_t submit_time{};
    std::int64_t cpus{};
    std::int64_t memory_mb{};
    std::int64_t gpus{};
    std::int64_t time_limit{};
    bool is_array{};
    std::int64_t array_limit{};
    /// Why items are pending, in Slurm's word.
    std::string reason{};
    /// When the queue expects them to start, or 0.
    std::int64_t expected_start{};
    /// Another member's job has only totals, as one item that runs or waits.
    bool is_foreign{};
    std::vector<Item> items{};

    std::string name() const { return labels.text("job-name", id); }
};

/// One line of output. It points into a list of jobs.
struct JobRow {
    const Job* job{};
    const Item* item{};
    const LocalClock* clock{};
    /// The indexes of the pending items that are folded into this row, or "".
    std::string folded{};
    /// True for the row N.batch of sacct.
    bool is_step{};

    /// Returns 12, 12_3 or 12_[4-9].
    std::string id() const;
    std::string array_index() const;
    std::string reason() const;
    std::int64_t elapsed() const;
    /// Returns when the item has started or is expected to, or 0.
    std::int64_t expected_start() const;
    /// Returns when the item has ended or must end, or 0.
    std::int64_t expected_end() const;
    /// `stream` is "output" or "error".
    std::string file(std::string_view stream) const;
    std::string resources() const;
};

/// An empty list allows everything.
struct JobFilter {
    std::vector<JobReference> jobs{};
    std::vector<std::string> users{};
    std::vector<std::string> names{};
    std::vector<std::string> partitions{};
    std::vector<std::string> accounts{};
    std::vector<std::string> qos{};
    std::vector<std::string> nodes{};
    std::optional<std::vector<State>> states{};
    /// Items that ended before `since`, or were submitted after `until`, are left out.
    std::int64_t since{};
    std::int64_t until{};
};

/// Reads the options that squeue, sacct and scancel have in common. `user` is the caller.
Result<JobFilter> read_filter(const Options& options, const std::string& user);

/// With `folds`, an array's pending items share a row.
std::vector<JobRow> select_rows(
    const std::vector<Job>& jobs, const JobFilter& filter, const LocalClock& clock, bool folds
);

/// Returns Slurm's word, or one in its style, for what the queue says that a job waits for.
/// `pinned_by` is as in the queue's rows.
std::string pending_reason(std::string_view waits_for, std::string_view pinned_by);

/// Returns what `sbatch --wait` exits with after the job has ended.
int exit_code_of(const Job& job);

}  // namespace nl::slurm
