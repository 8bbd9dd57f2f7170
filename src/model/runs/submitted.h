#pragma once
// What `job submit` records about its jobs. submission.h reads it.

#include <string_view>

namespace nl::model {

/// The key in the job's meta. Its value is kSubmittedToWait or kSubmittedDetached.
inline constexpr const char* kSubmittedMeta = "nomad_lite_submit";
inline constexpr const char* kSubmittedToWait = "wait";
inline constexpr const char* kSubmittedDetached = "detach";

/// The key in the job's meta that has the default `max_parallel` of its submission. While
/// the group has that value, the limit is one item for each core of the eligible nodes. Removing
/// the key would restart the running items, so a note makes that value explicit.
inline constexpr const char* kDefaultParallelMeta = "nomad_lite_default_parallel";

/// The key in the job's meta that has the number of failed items after which no more start. It is
/// a limit, and not a part of the work. Requires feature level 13.
inline constexpr const char* kMaxFailuresMeta = "nomad_lite_max_failures";

/// How the servers' error begins if all of a job's outputs are on nodes that do not respond.
inline constexpr std::string_view kOutputsUnreachable =
    "the job's outputs are on unreachable nodes";

/// Begins the keys in the job's meta that hold its owner's labels.
inline constexpr std::string_view kLabelMetaPrefix = "label.";

/// Begins an entry of a job's `after` that names another job in its namespace. Unlike with "job.",
/// the waiting job ends if the condition can no longer be met. Requires feature level 12.
inline constexpr std::string_view kSubmissionDependency = "submission.";

/// The desired descriptions of allocations whose item a user has cancelled or requeued. They are
/// stored.
inline constexpr std::string_view kItemCancelled = "the item was cancelled";
inline constexpr std::string_view kItemRequeued = "the item was requeued";

}  // namespace nl::model
