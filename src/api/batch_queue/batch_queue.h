#pragma once
// What the original program's gRPC service and dashboard mean on this cluster: its jobs are
// ordinary batch jobs in namespace `default` whose id is a UUID, marked by a meta key. Pure
// functions over a snapshot; the gRPC side and the dashboard routes call them. Texts of errors are
// the original's.

#include "api/context.h"
#include "api/outcome.h"
#include "base/error.h"
#include "model/job/job.h"
#include "request/batch_queue_messages.h"
#include "state/command.h"
#include "state/commands/job.h"
#include "state/snapshot.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::api::batch_queue {

using namespace request::batch_queue;

inline constexpr std::size_t kCommandBytesMax = 1024;
inline constexpr std::uint32_t kPageSizeDefault = 100;
inline constexpr std::uint32_t kPageSizeMax = 1000;
inline constexpr Duration kRunMax = seconds(30);
/// Meta keys of a job that came this way.
inline constexpr std::string_view kMetaCommand = "nomad_lite.command";
inline constexpr std::string_view kMetaImage = "nomad_lite.image";
/// Meta key of a node: the id of the server it runs with.
inline constexpr std::string_view kMetaServerId = "nomad_lite.server_id";
inline constexpr std::string_view kTask = "main";

/// "pending", as the dashboard has it.
std::string status_word(JobStatus status);

/// What callers are told of a job, and what it takes to find the rest. `output`, and `error` as far
/// as the job wrote it, come of with_output().
struct JobView : GetJobStatusResponse {
    std::string command;
    /// Where its output is; nil before it is placed.
    Uuid alloc_id;
    Uuid node_id;
};

/// The job of a command. Errors: InvalidArgument (blank, or longer than kCommandBytesMax).
Result<model::Job> make_job(
    std::string_view command,
    const std::optional<std::string>& image,
    const Uuid& id,
    const Context& context
);
/// The two halves of it: what the job asks for, and the job with its defaults, admitted.
Result<model::JobSpec> command_spec(
    std::string_view command,
    const std::optional<std::string>& image,
    const Uuid& id,
    const Context& context
);
Result<model::Job> finish_job(const model::JobSpec& spec, const Context& context);
/// The registration of a job made by make_job, with its evaluation unless it waits for others
/// (batch_queue_payload.h); `number` keeps the evaluations of one call apart.
state::commands::JobRegister registration(
    const model::Job& job, const Context& context, std::uint64_t number
);
state::Command submit_command(const model::Job& job, const Context& context);

/// Errors: InvalidArgument (no UUID), NotFound.
Result<JobView> find_job(const state::Snapshot& state, std::string_view id);
/// Only what has become of it, whatever it comes after.
Result<JobStatus> job_status(const state::Snapshot& state, std::string_view id);

/// Errors: InvalidArgument, NotFound, FailedPrecondition (`job is already completed`).
Result<state::Command> cancel_command(std::string_view id, const Context& context);

/// In order of creation. Errors: InvalidArgument (the token).
Result<ListJobsResponse> list_jobs(const state::Snapshot& state, const ListJobsRequest& filter);
/// All, without pages.
std::vector<JobView> all_jobs(const state::Snapshot& state, const ListJobsRequest& filter);
std::vector<JobInfo> stream_jobs(const state::Snapshot& state, const StreamJobsRequest& filter);

/// Of a job's output that is shown at most, each of both streams.
inline constexpr std::size_t kOutputBytesMax = 1 << 20;

/// What a job wrote, in the original's words.
struct Output {
    std::string output;
    std::string error;
};
/// The call that fetches one of them; `stream` is "stdout" or "stderr".
WaitNode output_call(const JobView& job, std::string_view stream);
/// The text of its items. Errors: Unavailable, if nobody can tell at the moment.
Result<std::string> output_text(const Result<std::vector<Bytes>>& items);
/// The same through the API, from whoever leads; and the text of its answer. Errors: as
/// output_text.
Request output_request(const JobView& job, std::string_view stream);
Result<std::string> output_answer(Response response);
/// The job as its callers see it, with what it wrote. A job is over when that can be read: while it
/// is an error the job runs, unless the node that has it is gone.
JobView with_output(JobView job, Result<Output> written, const state::Snapshot& state);

/// All that an entry of the log did, in the original's words; one command with nothing set for an
/// entry that is no business of the queue.
std::vector<Command> describe(const Bytes& entry, const state::Snapshot& state);

}  // namespace nl::api::batch_queue
