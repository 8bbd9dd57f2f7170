#pragma once
// What `job submit` records about its jobs. It uses only fields that every release stores.

#include <string_view>

namespace nl::model {

/// The key in the job's meta. Its value is kSubmittedToWait or kSubmittedDetached.
inline constexpr const char* kSubmittedMeta = "nomad_lite_submit";
inline constexpr const char* kSubmittedToWait = "wait";
inline constexpr const char* kSubmittedDetached = "detach";

/// The message of the scaling event, without a count, that the command adds when it shows a failure
/// to its user. Unlike a change of the job, that starts no new run.
inline constexpr std::string_view kFailureSeenMessage =
    "job submit has shown the failure to its user";

}  // namespace nl::model
