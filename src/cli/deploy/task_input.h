#pragma once
// Passes this process's standard input to the task of `job run-once`, or tells the user that it
// stays unread.

#include "cli/context.h"

#include <optional>
#include <string>

namespace nl::cli {

/// Fails if standard input is a file with data that nothing has begun to read. A loop that reads a
/// list from it has.
Result<void> check_no_input_file(const Context& context);
/// Warns if standard input is a pipe that holds data. It reads none of it.
void warn_of_piped_input(const Context& context);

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
