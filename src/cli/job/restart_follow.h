#pragma once
// Prints the progress and the result of a restart that the leader runs, and asks the user when it
// pauses.

#include "cli/context.h"
#include "cli/submit/stop_on_interrupt.h"
#include "model/answers/overview.h"

#include <string>
#include <vector>

namespace nl::cli {

/// Waits until the job's newest restart has ended. Errors: it has not succeeded.
Result<void> await_other_restart(const Context& context, Api& api, const std::string& job);

class RestartFollower {
public:
    /// `allocs` are the job's before the restart. All arguments but `job` must outlive the object.
    RestartFollower(const Context& context, Api& api, std::string job, Doc allocs)
        : context_(context), api_(api), job_(std::move(job)), allocs_(allocs) {}

    /// Returns the exit code. Meanwhile, SIGINT and SIGTERM cancel the restart.
    Result<int> follow(model::JobRestart restart);
    /// Prints a line of progress.
    void say(const std::string& text) const;

private:
    std::string time() const;
    std::string shown(const Uuid& id) const;
    void head(const std::string& text) const;
    void announce(const model::RestartOptions& options, const model::RestartStep& step) const;
    void show(const model::JobRestart& restart);
    std::string list_problems(const model::JobRestart& restart, std::size_t indent) const;
    /// Asks whether a paused restart may go on, and tells the leader.
    Result<Value> answer(const model::JobRestart& restart, const Query& query);
    Result<int> report(const model::JobRestart& restart) const;

    const Context& context_;
    Api& api_;
    std::string job_;
    Doc allocs_;
    /// What has been printed.
    std::vector<model::RestartStep> steps_;
    std::string description_;
    std::int64_t waited_after_batch_{};
    bool is_declined_{};
    /// It defers the signals from before the request that starts the restart.
    StopOnInterrupt interrupt_;
};

}  // namespace nl::cli
