// Builds the allocation status that is reported to the servers.
#include "client/alloc/alloc_runner.h"
#include "model/allocation/task_event_words.h"

#include <utility>

namespace nl::client {

model::AllocStatus AllocRunner::status() const {
    model::AllocStatus status;
    status.alloc_id = alloc_->id;
    bool failed = false;
    bool running = false;
    bool pending = false;
    for (const auto& runner : tasks_) {
        const model::TaskState& state = runner->state();
        status.task_states.emplace(runner->task().name, state);
        failed = failed || (state.state == "dead" && state.failed);
        running = running || state.state == "running" || runner->rests();
        // A poststop task that has not started does not make the allocation pending.
        pending =
            pending || (state.state == "pending" && role_of(runner->task()) != Role::Poststop);
    }
    const auto with_reason = [&](std::string words) {
        const std::string why = model::failure_reason(status.task_states);
        return why.empty() ? words : words + ": " + why;
    };
    using enum model::AllocClientStatus;
    if (alloc_->sequence) {
        status.sequence = sequence_.report;
    }
    if (awaits_sequence() && terminal()) {
        status.client_status = Running;
        status.client_description = "Tasks are running";
    } else if (!values_problem_.empty()) {
        status.client_status = Failed;
        status.client_description = values_problem_;
    } else if (has_outputs_to_keep()) {
        status.client_status = Running;
        status.client_description = "Outputs are being kept";
    } else if (!failed && !outputs_.problem().empty()) {
        status.client_status = Failed;
        status.client_description = outputs_.problem();
    } else if (failed && goes_on_after_failure()) {
        status.client_status = Running;
        status.client_description = "Tasks are running";
    } else if (failed) {
        status.client_status = Failed;
        status.client_description = why_ended_.empty() ? with_reason("Failed tasks") : why_ended_;
    } else if (running) {
        status.client_status = Running;
        status.client_description = "Tasks are running";
    } else if (pending) {
        status.client_status = Pending;
        status.client_description = with_reason("No tasks have started");
    } else if (terminal() && !has_values_to_read()) {
        status.values = values_;
        status.client_status = Complete;
        status.client_description = why_ended_.empty() ? "All tasks have completed" : why_ended_;
    } else {
        status.client_status = Running;
        status.client_description = "Tasks are running";
    }
    if (network_) {
        status.network_status = network_->status;
    }
    status.rollout = rollout_.report();
    status.disk_generation = handover_.disk_generation;
    if (health_.healthy()) {
        status.deployment_status.ensure().healthy = health_.healthy();
        status.deployment_status->timestamp = health_.decided_at();
        // This tells the servers which version of the job the result is for.
        status.deployment_status->modify_index = alloc_->job->job_modify_index;
        if (alloc_->deployment_status) {
            status.deployment_status->canary = alloc_->deployment_status->canary;
        }
    }
    return status;
}

}  // namespace nl::client
