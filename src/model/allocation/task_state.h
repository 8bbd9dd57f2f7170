#pragma once
// A task's state on its node, and the events that led there.
// Field names follow Nomad's JSON (docs: Nomad API, version 2.0); see base/fields.h for what is
// made from the lists. A field named *_time or *_at of integer type holds nanoseconds since the
// Unix epoch unless said otherwise; absent text is "". Plain values, no behaviour.

#include "base/codec.h"
#include "base/uuid.h"
#include "model/enums.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::model {

struct TaskEvent {
    std::string type{};
    std::int64_t time{};
    std::string message{};
    std::string display_message{};
    StringMap details{};
    bool fails_task{};
    std::string restart_reason{};
    std::string setup_error{};
    std::string driver_error{};
    std::int64_t exit_code{};
    std::int64_t signal{};
    Duration kill_timeout{};
    std::string kill_error{};
    std::string kill_reason{};
    std::int64_t start_delay{};
    std::string download_error{};
    std::string validation_error{};
    std::int64_t disk_limit{};
    std::string failed_sibling{};
    std::string vault_error{};
    std::string task_signal_reason{};
    std::string task_signal{};
    std::string driver_message{};
    std::string generic_source{};

    NL_FIELDS(
        TaskEvent,
        (1, type),
        (2, time),
        (3, message),
        (4, display_message),
        (5, details),
        (6, fails_task),
        (7, restart_reason),
        (8, setup_error),
        (9, driver_error),
        (10, exit_code),
        (11, signal),
        (12, kill_timeout),
        (13, kill_error),
        (14, kill_reason),
        (15, start_delay),
        (16, download_error),
        (17, validation_error),
        (18, disk_limit),
        (19, failed_sibling),
        (20, vault_error),
        (21, task_signal_reason),
        (22, task_signal),
        (23, driver_message),
        (24, generic_source)
    )
};

/// What has failed counts as well again once it has worked for so long. A task that fails again and
/// again has to outlast its earlier attempts, up to kCalmMax.
inline constexpr Duration kCalmTime = minutes(1);
inline constexpr Duration kCalmMax = minutes(10);

/// A check that fails, or did a short while ago.
struct CheckTrouble {
    std::string service{};
    std::string check{};
    /// What it answered at `at`, and the last error line of the allocation's tasks by then.
    std::string output{};
    std::string last_error{};
    WallTime at{};
    WallTime since{};
    /// Zero while it fails.
    WallTime ended{};

    NL_FIELDS(
        CheckTrouble,
        (1, service),
        (2, check),
        (3, output),
        (4, last_error),
        (5, at),
        (6, since),
        (7, ended)
    )
};

/// What verdicts need beyond a task's events. No command decides anything by it, so servers that do
/// not know it may pass it over. Never in JSON: it quotes output, which takes the right to read
/// logs.
struct TaskTrouble {
    /// Attempts that failed in a row, the first and the last of them, and how long that one ran.
    std::int64_t failures{};
    WallTime since{};
    WallTime at{};
    Duration lasted{};
    std::string last_error{};
    /// With its own those of the group, if it is the first task.
    std::vector<CheckTrouble> checks{};

    NL_FIELDS(
        TaskTrouble, (1, failures), (2, since), (3, at), (4, lasted), (5, last_error), (6, checks)
    )
};

/// What became of an allocation's wait for its predecessors and their data. The task that starts
/// first carries it. Read it with handover_of() (model/allocation/handover_facts.h). Never in JSON.
struct HandoverFacts {
    /// The allocation has waited long enough to report it.
    bool has_waited{};
    /// The allocation whose sticky disk it has received, or nil.
    Uuid disk_from{};
    /// The reports of empty or different data after which the task has not started yet.
    std::vector<std::string> unused_data_reports{};

    NL_FIELDS(HandoverFacts, (1, has_waited), (2, disk_from), (3, unused_data_reports))
};

struct TaskState {
    std::string state{};
    bool failed{};
    std::int64_t restarts{};
    WallTime last_restart{};
    WallTime started_at{};
    WallTime finished_at{};
    std::vector<TaskEvent> events{};
    std::string paused{};
    Box<TaskTrouble> trouble{};
    Box<HandoverFacts> handover{};
    /// The CPU time of all attempts that have ended, and the most memory that one of them used.
    /// Zero if the driver does not measure them.
    Duration cpu_time{};
    std::int64_t peak_memory_bytes{};

    NL_FIELDS(
        TaskState,
        (1, state),
        (2, failed),
        (3, restarts),
        (4, last_restart),
        (5, started_at),
        (6, finished_at),
        (7, events),
        (8, paused),
        (9, trouble),
        (10, handover),
        (20, cpu_time),
        (21, peak_memory_bytes)
    )
};

}  // namespace nl::model

namespace nl::codec {
extern template const StructType& struct_type<model::TaskState>();
}  // namespace nl::codec
