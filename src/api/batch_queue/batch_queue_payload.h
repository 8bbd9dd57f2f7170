#pragma once
// What the batch queue takes besides shell commands: an HTTP request, a WebAssembly module, a
// container image; and jobs that come after others. Each becomes an ordinary task of the driver for
// it. Pure functions, called by the gRPC side (agent/batch_queue/batch_queue_host.cc).

#include "api/batch_queue/batch_queue.h"
#include "api/context.h"
#include "base/error.h"
#include "model/job/job.h"
#include "state/watch.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace nl::api::batch_queue {

/// Of a module or a body that travels inside the request.
inline constexpr std::size_t kPayloadBytesMax = 1 << 20;
inline constexpr std::size_t kAfterMax = 1000;
inline constexpr std::uint32_t kRetriesMax = 1000;
inline constexpr Duration kTimeoutMax = hours(24 * 7);
/// Meta key of a job: ids of those that it comes after, with spaces between.
inline constexpr std::string_view kMetaAfter = "nomad_lite.after";

/// The job of a submission. Errors: InvalidArgument, NotFound (a job that it should come after).
Result<model::Job> make_job(const SubmitJobRequest& what, const Uuid& id, const Context& context);

/// Whether the job has not been let go yet: it waits for others, and nothing evaluates it.
bool is_waiting(const state::Snapshot& state, const model::Job& job);
bool is_waiting(const state::Snapshot& state, const std::string& id);
/// The first job that it still waits for; "" if it doesn't.
std::string waits_for(const state::Snapshot& state, const model::Job& job);
/// Ids of all jobs that wait.
std::set<std::string> waiting_jobs(const state::Snapshot& state);
/// What follows for a job that waits: its evaluation once all before it have completed, its end if
/// one has not. nullopt while that is open, and for one that doesn't wait.
std::optional<state::Command> settle(const std::string& id, const Context& context);
/// Of a job that waits: settle() answers the same until one of these changes.
std::vector<state::WatchKey> awaited_changes(const state::Snapshot& state, const std::string& id);
/// Why a job was cancelled that never ran; "" for others.
std::string cancelled_because(const state::Snapshot& state, const model::Job& job);

}  // namespace nl::api::batch_queue
