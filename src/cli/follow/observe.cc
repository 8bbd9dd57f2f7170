#include "cli/follow/observe.h"

#include "cli/follow/failure.h"
#include "model/allocation/event_cause.h"

#include <algorithm>
#include <array>

namespace nl::cli {
namespace {

constexpr std::array<std::string_view, 5> kFailures{
    "Driver Failure",
    "Setup Failure",
    "Failed Validation",
    "Failed Artifact Download",
    "Task hook failed"
};

template <class Enum>
Enum enum_named(
    Doc name, std::initializer_list<std::pair<std::string_view, Enum>> values, Enum otherwise
) {
    const std::string text = name.text();
    for (const auto& [known, value] : values) {
        if (known == text) {
            return value;
        }
    }
    return otherwise;
}

std::optional<bool> optional_flag(Doc flag) {
    return flag.is_null() ? std::nullopt : std::optional(flag.flag());
}

bool is_template_failure(Doc event) {
    // Events that were stored before 0.5.0 lack the detail.
    return event["Details"][model::kTemplateFailedDetail].text() == "true" ||
           event["KillReason"].text().starts_with("Template failed");
}

outcome::Event observe_event(Doc event) {
    using Kind = outcome::Event::Kind;
    const std::string type = event["Type"].text();
    const std::string text = event_text(event);
    return {
        .kind = enum_named<Kind>(
            event["Type"],
            {{"Started", Kind::Started},
             {"Terminated", Kind::Terminated},
             {"Restarting", Kind::Restarting},
             {"Not Restarting", Kind::Restarting},
             {"Restart Signaled", Kind::RestartSignaled},
             {"Killing", Kind::Killing},
             {"Template", Kind::Template}},
            Kind::Other
        ),
        .time = read_time(event["Time"]),
        .type = type,
        .text = text,
        .exit_code = event["ExitCode"].integer(),
        .signal = event["Signal"].integer(),
        .fails_task = event["FailsTask"].flag() || std::ranges::count(kFailures, type) > 0,
        .is_out_of_memory = event["Details"]["oom_killed"].text() == "true",
        .is_template_failure = is_template_failure(event)
    };
}

outcome::Task observe_task(const std::string& name, Doc task) {
    using State = outcome::Task::State;
    outcome::Task out{
        .name = name,
        .state = enum_named<State>(
            task["State"], {{"pending", State::Pending}, {"running", State::Running}}, State::Dead
        ),
        .has_failed = task["Failed"].flag(),
        .restarts = task["Restarts"].integer(),
        .started_at = read_time(task["StartedAt"]),
        .last_restart = read_time(task["LastRestart"])
    };
    for (const Doc event : task["Events"].list()) {
        out.events.push_back(observe_event(event));
    }
    return out;
}

outcome::Replacement observe_replacement(Doc replacement, Doc waiting) {
    using Owner = outcome::Replacement::Owner;
    return {
        .owner = enum_named<Owner>(
            replacement["Owner"],
            {{"template", Owner::Template}, {"drain", Owner::Drain}},
            Owner::Other
        ),
        .create_index = replacement["CreateIndex"].integer(),
        .stops_first = replacement["Order"].text() == "stop-first",
        .is_pending = replacement["Pending"].flag(),
        .is_open = replacement["Result"].text() == "open",
        .has_failed = replacement["Result"].text() == "failed",
        .rejects_waiting_change = !waiting.is_null() && !replacement["Failure"].is_null() &&
                                  replacement["Content"].text() == waiting.text(),
        .failed_index = replacement["FailedIndex"].integer(),
        .failure = replacement["Failure"].text(),
        .successor = replacement["Successor"].text()
    };
}

}  // namespace

outcome::Allocation observe_allocation(Doc alloc) {
    using Status = outcome::Allocation::Status;
    const Doc deployed = alloc["DeploymentStatus"];
    const Doc rollout = alloc["Rollout"];
    outcome::Allocation out{
        .id = alloc["ID"].text(),
        .name = alloc["Name"].text(),
        .group = alloc["TaskGroup"].text(),
        .node = alloc["NodeID"].text(),
        .status = enum_named<Status>(
            alloc["ClientStatus"],
            {{"pending", Status::Pending},
             {"running", Status::Running},
             {"complete", Status::Complete},
             {"failed", Status::Failed},
             {"lost", Status::Lost}},
            Status::Unknown
        ),
        .is_wanted = alloc["DesiredStatus"].text() == "run",
        .has_successor = !alloc["NextAllocation"].text().empty(),
        .awaits_reschedule = !alloc["FollowupEvalID"].text().empty(),
        .version = alloc["JobVersion"].integer(),
        .create_index = alloc["CreateIndex"].integer(),
        .modify_index = alloc["ModifyIndex"].integer(),
        .created_at = read_time(alloc["CreateTime"]),
        .has_deployment_status = !deployed.is_null(),
        .is_canary = deployed["Canary"].flag(),
        .is_healthy = optional_flag(deployed["Healthy"]),
        .replacement = observe_replacement(alloc["Replacement"], rollout["Waiting"])
    };
    out.rollout = {
        .is_waiting = !rollout["Waiting"].is_null(),
        .has_turn = rollout["Turn"].text() == rollout["Waiting"].text(),
        .has_taken = !rollout["Taken"].is_null(),
        .is_healthy = optional_flag(rollout["Healthy"]),
        .why = rollout["Why"].text()
    };
    for (const auto& [name, task] : alloc["TaskStates"].map()) {
        out.tasks.push_back(observe_task(name, task));
    }
    return out;
}

outcome::HealthRule observe_health_rule(Doc group) {
    const auto has_checks = [](Doc owner) {
        return std::ranges::any_of(owner["Services"].list(), [](Doc service) {
            return std::ranges::any_of(service["Checks"].list(), [&](Doc check) {
                return check["OnUpdate"].text_or(service["OnUpdate"].text()) != "ignore";
            });
        });
    };
    const auto keeps_checks = [&](Doc task) {
        return has_checks(task) &&
               (task["Lifecycle"].is_null() || task["Lifecycle"]["Sidecar"].flag());
    };
    outcome::HealthRule out{
        has_checks(group) || std::ranges::any_of(group["Tasks"].list(), keeps_checks)
    };
    if (const Doc update = group["Update"]; update["HealthyDeadline"].integer() > 0) {
        out.min_healthy_time = Duration{update["MinHealthyTime"].integer()};
        out.deadline = Duration{update["HealthyDeadline"].integer()};
    }
    return out;
}

outcome::Allocations observe_allocations(Doc list) {
    outcome::Allocations out;
    for (const Doc alloc : list.list()) {
        out.push_back(observe_allocation(alloc));
    }
    return out;
}

}  // namespace nl::cli
