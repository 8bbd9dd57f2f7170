#pragma once
// Turns the flags of `job submit` into an ordinary batch job.

#include "cli/context.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::cli {

/// Resuming a job and downloading its results need the job.
inline constexpr Duration kSubmissionRetention = hours(7 * 24);

/// The resources and limits of each item. Resuming a job can change them.
struct ItemLimits {
    /// It is 1 for a fraction of a core, which is in `millicores`.
    std::optional<std::int64_t> cpus{};
    std::optional<std::int64_t> millicores{};
    std::optional<std::int64_t> gpus{};
    std::optional<std::int64_t> memory_mb{};
    /// Set only if less than `memory_mb` is reserved.
    std::optional<std::int64_t> reserved_memory_mb{};
    std::optional<std::int64_t> disk_mb{};
    std::optional<std::int64_t> retries{};
    std::optional<Duration> time{};
    /// For these two, zero means no limit.
    std::optional<std::int64_t> max_parallel{};
    std::optional<std::int64_t> max_failures{};
};

Result<ItemLimits> read_item_limits(const Context& context);
/// Changes those limits of a job with one task that are set in `limits`.
void change_item_limits(Value& job, const ItemLimits& limits);

struct Submission {
    /// One argument is a line for the shell. Several are a program and its arguments.
    std::vector<std::string> command{};
    /// Empty for a single command.
    std::vector<std::string> inputs{};
    /// Patterns of results, relative to the command's working directory.
    std::vector<std::string> collect{};
    std::string id{};
    std::string driver{};
    std::string image{};
    /// The image reference of the uploaded files, or "".
    std::string upload{};
    std::int64_t upload_bytes{};
    ItemLimits limits{};
    /// The user waits for the result.
    bool waits{};
    StringMap environment{};
    /// The cores of the nodes over which the items are spread, by their IDs.
    Map<std::int64_t> node_cores{};
    /// The user did not choose `limits.max_parallel`, so it follows the eligible nodes.
    bool has_default_limit{};
};

/// Returns a job ID made of the name of the command's script or program, and `suffix`.
std::string submission_id(const std::vector<std::string>& command, std::string_view suffix);

/// Returns such an ID with a random suffix. Unless `name` is empty, it replaces the first part.
std::string new_submission_id(const std::vector<std::string>& command, const std::string& name);

/// Returns the disk space of an item without -disk, in MiB.
std::int64_t default_item_disk_mb(const Submission& submission);

Result<std::string> submission_file(const Submission& submission);
/// Parses the submission's `file` into a job for the API.
Result<Value> submission_job(
    const Context& context, const Submission& submission, const std::string& file
);

}  // namespace nl::cli
