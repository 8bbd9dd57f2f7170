#include "client/hooks/output_uploader.h"

#include "base/backoff.h"
#include "base/size_text.h"
#include "model/runs/output.h"
#include "model/runs/reused_outputs.h"
#include "model/runs/steps.h"
#include "wire/value_json.h"

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

/// Matches the initial value of OutputUploader::pause_.
constexpr Duration kPauseFirst = seconds(1);
constexpr Duration kPauseMax = minutes(1);

bool has_failed(const std::map<std::string, model::TaskState>& states) {
    return std::ranges::any_of(states, [](const auto& entry) { return entry.second.failed; });
}

std::string summary_of(
    const model::Allocation& alloc, const std::map<std::string, model::TaskState>& states
) {
    ValueMap tasks;
    for (const auto& [name, state] : states) {
        std::int64_t exit_code = 0;
        std::int64_t signal = 0;
        for (const model::TaskEvent& event : state.events) {
            if (event.type == "Terminated") {
                exit_code = event.exit_code;
                signal = event.signal;
            }
        }
        tasks.emplace(
            name,
            ValueMap{
                {"ExitCode", exit_code},
                {"Signal", signal},
                {"Failed", state.failed},
                {"Restarts", state.restarts},
                {"CPUTime", state.cpu_time.ns},
                {"PeakMemoryBytes", state.peak_memory_bytes},
                {"StartedAt", to_rfc3339(state.started_at)},
                {"FinishedAt", to_rfc3339(state.finished_at)},
            }
        );
    }
    return wire::write_json(ValueMap{
        {"AllocID", alloc.id.str()},
        {"Job", alloc.job_id},
        {"JobVersion", static_cast<std::int64_t>(alloc.job->version)},
        {"Namespace", alloc.namespace_},
        {"NodeID", alloc.node_id.str()},
        {"Step", alloc.task_group},
        {"Succeeded", !has_failed(states)},
        {"Tasks", std::move(tasks)},
    });
}

model::OutputOrder order_of(
    const model::Allocation& alloc,
    const model::TaskGroup& group,
    const std::map<std::string, model::TaskState>& states,
    WallTime ended
) {
    const model::Job& job = *alloc.job;
    const bool has_copies = !group.each.is_null() || group.count > 1;
    model::OutputOrder out;
    out.namespace_ = alloc.namespace_;
    out.job = model::output_part(job.parent_id.empty() ? job.id : job.parent_id);
    out.run = model::output_run({job.submit_time}, job.id, job.parent_id, job.version);
    out.step = model::output_part(group.name);
    // "job.group[3]"
    const std::size_t open = alloc.name.rfind('[');
    out.copy = !has_copies || open == std::string::npos
                   ? std::string(model::kOutputOnlyCopy)
                   : alloc.name.substr(open + 1, alloc.name.size() - open - 2);
    out.succeeded = !has_failed(states);
    out.attempt = model::output_attempt(ended, alloc.id.str(), out.succeeded);
    out.patterns = group.output;
    for (const model::Task& task : group.tasks) {
        out.tasks.push_back(task.name);
    }
    out.summary = summary_of(alloc, states);
    if (job.retain) {
        out.keep_runs = job.retain->runs;
        out.keep_age = job.retain->age;
        out.keep_bytes = static_cast<std::int64_t>(parse_size(job.retain->size).value_or(0));
    }
    if (out.keep_runs <= 0 && out.keep_age.ns <= 0 && out.keep_bytes <= 0) {
        out.keep_runs = model::kOutputRunsDefault;
    }
    return out;
}

}  // namespace

void point_to_outputs(env::FetchArtifact& artifact, const model::Allocation& alloc) {
    if (!artifact.source.starts_with("from::") || !alloc.job) {
        return;
    }
    const model::Job& job = *alloc.job;
    artifact.options["namespace"] = alloc.namespace_;
    artifact.options["job"] = model::output_part(job.parent_id.empty() ? job.id : job.parent_id);
    artifact.options["run"] =
        model::output_run({job.submit_time}, job.id, job.parent_id, job.version);
    const std::string step = artifact.source.substr(model::kOutputSource.size());
    const auto result = alloc.run_outputs.find(step.substr(0, step.find('/')));
    artifact.options["result"] = result == alloc.run_outputs.end() ? "" : result->second;
    for (const auto& [key, attempts] : alloc.run_outputs) {
        if ((std::string(model::kReusedOutputsKey) + step + "/").starts_with(key + "/")) {
            artifact.options["reused"] = attempts;
        }
    }
}

bool OutputUploader::is_wanted(const model::Allocation& alloc, const model::TaskGroup& group) {
    return !group.output.empty() && alloc.job && model::runs_to_completion(*alloc.job, group);
}

OutputUploader::UploadEvent OutputUploader::look(
    RunnerContext& c,
    const model::Allocation& alloc,
    const model::TaskGroup& group,
    const std::map<std::string, model::TaskState>& states
) {
    if (over_ || ticket_ || c.now.instant < due_) {
        return {};
    }
    for (const auto& [name, state] : states) {
        ended_ = std::max(ended_, state.finished_at);
    }
    if (ended_.is_zero()) {
        // No task has started.
        ended_ = c.now.wall;
    }
    ticket_ = c.tickets.issue(alloc.id);
    c.out.files.push_back(
        {*ticket_, env::KeepOutputs{alloc.id, encode(order_of(alloc, group, states, ended_))}}
    );
    return {std::exchange(begun_, true) ? "" : "Uploading files to the output store"};
}

std::optional<OutputUploader::UploadEvent> OutputUploader::on_files(
    RunnerContext& c, const env::FileDone& done
) {
    if (!ticket_ || *ticket_ != done.ticket) {
        return std::nullopt;
    }
    ticket_.reset();
    if (done.result) {
        over_ = true;
        return UploadEvent{done.data};
    }
    const Error& error = done.result.error();
    const bool is_final =
        error.code == ErrorCode::InvalidArgument || error.code == ErrorCode::NotFound;
    const Duration limit = c.settings.output_timeout;
    if (is_final || c.now.wall - ended_ >= limit) {
        over_ = true;
        problem_ = fmt::format(
            "outputs could not be stored{}: {}",
            is_final ? "" : " within " + to_string(limit),
            error.message
        );
        return UploadEvent{problem_};
    }
    due_ = c.now.instant + pause_;
    const bool is_first = pause_ == kPauseFirst;
    pause_ = Backoff{kPauseFirst, kPauseMax}.after(pause_);
    // Report only the first failure, so that retries do not evict the event with the exit code.
    return UploadEvent{
        is_first ? fmt::format("{}; retrying for up to {}", error.message, to_string(limit)) : ""
    };
}

}  // namespace nl::client
