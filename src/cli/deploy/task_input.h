#pragma once
// Connects this process's standard streams to the task of `job run-once`.

#include "cli/context.h"

#include <optional>
#include <string>

namespace nl::cli {

/// Returns true if standard input is a pipe that is open or has data, or a file with data that
/// nothing has begun to read. A loop that reads a list from the file has.
bool has_standard_input();

/// Changes the one-off `task`, so that its output waits for receive_task_output(). Returns false if
/// there is no need, because the task's log has the output unchanged.
bool hold_task_output(Value& task);
/// Copies the held output of the running `task` to this process's until it ends. Returns false if
/// the session could not begin, so that only the log has the output.
Result<bool> receive_task_output(
    const Context& context, const std::string& ns, const std::string& alloc, const std::string& task
);

/// Changes the one-off `task`, so that its command reads what send_task_input() sends.
void open_task_input(Value& task);

struct InputFailure {
    std::string reason;
    /// True if a part of the input may have arrived.
    bool is_partial{};
};
/// Sends standard input to the running `task` until either ends. Returns nothing on success.
std::optional<InputFailure> send_task_input(
    const Context& context, Api& api, const std::string& alloc, Doc task
);

}  // namespace nl::cli
