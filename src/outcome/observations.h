#pragma once
// What a command can see of an allocation. cli/follow/observe.h reads it from the API.

#include "base/time.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::outcome {

struct Event {
    enum class Kind : unsigned char {
        Other,
        Started,
        Terminated,
        /// The restart policy has decided, for or against a restart.
        Restarting,
        RestartSignaled,
        Killing,
        Template
    };
    Kind kind{};
    /// On the node's clock.
    WallTime time{};
    /// For display.
    std::string type{};
    std::string text{};
    std::int64_t exit_code{};
    std::int64_t signal{};
    /// True if the task could not be started, or was given up.
    bool fails_task{};
    bool is_out_of_memory{};
    bool is_template_failure{};
};

struct Task {
    enum class State : unsigned char { Pending, Running, Dead };
    std::string name{};
    State state{};
    bool has_failed{};
    std::int64_t restarts{};
    WallTime started_at{};
    WallTime last_restart{};
    /// Only the latest ones, oldest first.
    std::vector<Event> events{};
};

/// An allocation's progress with templates that have change_mode "rollout".
struct Rollout {
    /// A change has arrived, and may be applied now.
    bool is_waiting{};
    bool has_turn{};
    /// It has applied a change at some time.
    bool has_taken{};
    std::optional<bool> is_healthy{};
    std::string why{};
};

/// The planned replacement of an allocation.
struct Replacement {
    enum class Owner : unsigned char { Other, Template, Drain };
    Owner owner{};
    std::int64_t create_index{};
    bool stops_first{};
    bool is_pending{};
    bool is_open{};
    bool has_failed{};
    /// True if a successor has failed with the change that is still waiting.
    bool rejects_waiting_change{};
    std::int64_t failed_index{};
    std::string failure{};
    std::string successor{};
};

struct Allocation {
    enum class Status : unsigned char { Pending, Running, Complete, Failed, Lost, Unknown };
    std::string id{};
    std::string name{};
    std::string group{};
    std::string node{};
    Status status{};
    /// True if its desired status is "run".
    bool is_wanted{};
    bool has_successor{};
    bool awaits_reschedule{};
    std::int64_t version{};
    std::int64_t create_index{};
    std::int64_t modify_index{};
    WallTime created_at{};
    /// What a deployment has found.
    bool has_deployment_status{};
    bool is_canary{};
    std::optional<bool> is_healthy{};
    Rollout rollout{};
    Replacement replacement{};
    std::vector<Task> tasks{};

    bool runs() const { return is_wanted && status == Status::Running; }
    bool is_live() const { return runs() || (is_wanted && status == Status::Pending); }
    std::string short_id() const { return id.substr(0, id.find('-')); }
};
using Allocations = std::vector<Allocation>;

/// When an instance of a group counts as healthy.
struct HealthRule {
    bool has_checks{};
    Duration min_healthy_time{seconds(10)};
    Duration deadline{minutes(5)};
};

}  // namespace nl::outcome
