#pragma once
// Keeps a task's record of failures and of failing checks (model::TaskTrouble), from which the
// servers make verdicts. Pure.

#include "base/time.h"
#include "model/allocation/task_state.h"

#include <string>

namespace nl::client {

/// What a probe has shown of a check.
struct CheckFinding {
    std::string service;
    std::string check;
    /// Whose service it is; "" for the group's.
    std::string task;
    bool passes{};
    /// It does not pass, and that is no longer for want of time to come up.
    bool fails{};
    /// In one short line.
    std::string output;
    /// Whether it had passed at any time before this probe.
    bool passed_before{};
};

/// An attempt has failed. `last_error`: the line that it wrote, or "".
void note_failure(model::TaskState& state, std::string last_error, WallTime now);

/// Whether the state has changed. Each change is a write of the servers: a check that goes on
/// failing in ever new words makes one a minute.
bool note_check(
    model::TaskState& state, const CheckFinding& found, const std::string& last_error, WallTime now
);

}  // namespace nl::client
