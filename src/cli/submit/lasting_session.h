#pragma once
// The client's side of a session that outlasts its connection. The node copies the command's output
// to its logs too, so the client continues there (docs/adr/0280-submitters.md).

#include "cli/alloc/exec_session.h"
#include "cli/context.h"
#include "io/unique_fd.h"

#include <sys/types.h>

#include <array>
#include <cstdint>
#include <optional>
#include <string>

namespace nl::cli {

/// One connection of this process's streams to a task that waits for a session.
class SessionLink {
public:
    /// `context` and `api` must outlive this object.
    SessionLink(const Context& context, Api& api, std::string alloc)
        : context_(&context), api_(&api), alloc_(std::move(alloc)) {}

    /// Returns when the task has ended or the connection has broken. Errors: the latter.
    Result<void> attach(bool wants_terminal);
    /// For a task that outlasts its session: attaches, and copies all output until the task has
    /// ended. Errors: input or output was lost, or the servers stayed unreachable.
    Result<void> follow_to_end();
    /// Waits briefly for the task's end. Returns true if a fault of its node has put it back into
    /// the queue before the command ran, and no input was spent on it.
    bool can_start_again();

private:
    Result<int> execute(
        const std::string& command, const TerminalAccess& terminal, ExecFlags flags
    );
    /// Returns the allocation if it ends in time, or null.
    Value wait_for_end(Duration timeout);
    Result<void> follow_logs();
    Result<void> print_rest_of_logs();

    const Context* context_;
    Api* api_;
    std::string alloc_;
    /// The exit code of the process that has lent the streams, if the node has reported it.
    std::optional<int> lender_code_;
    std::int64_t input_bytes_{};
    std::optional<WallTime> input_ended_;
    /// Of standard output and standard error.
    std::array<std::size_t, 2> received_{};
};

/// Stops the job if this process dies, as from SIGKILL or SIGPIPE. Its node could not tell that
/// from a broken connection for minutes.
class JobGuard {
public:
    JobGuard(const Context& context, std::int64_t number);
    ~JobGuard();
    JobGuard(const JobGuard&) = delete;
    JobGuard& operator=(const JobGuard&) = delete;

private:
    /// A helper process waits for the end of this pipe.
    io::UniqueFd pipe_;
    pid_t helper_{-1};
};

}  // namespace nl::cli
