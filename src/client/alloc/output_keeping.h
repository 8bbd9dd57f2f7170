#pragma once
// The end of a step that has files to keep: between the end of its last task and its own, they are
// taken to the cluster's store (model/runs/output.h). While that can't be done it is tried again,
// for an hour counted from the last task's end, whatever becomes of the agent; then the step fails,
// and its files stay on the node. A value of AllocRunner.

#include "client/effects.h"
#include "client/runner_context.h"
#include "env/task_files.h"
#include "model/allocation/allocation.h"

#include <map>
#include <optional>
#include <string>

namespace nl::client {

/// An artifact of an earlier step ("from::...") is told where its own run and job lie.
void point_to_outputs(env::FetchArtifact& artifact, const model::Allocation& alloc);

class OutputKeeping {
public:
    /// Whether a step of this kind keeps anything.
    static bool is_wanted(const model::Allocation& alloc, const model::TaskGroup& group);

    /// What the servers and the tasks' events are to be told.
    struct News {
        std::string event{};
    };

    /// Called when every task is dead and nothing was kept yet: asks for it, or waits until it is
    /// time. `states`: of the tasks, by name.
    News look(
        RunnerContext& c,
        const model::Allocation& alloc,
        const model::TaskGroup& group,
        const std::map<std::string, model::TaskState>& states
    );
    /// Nothing if the answer is to another question.
    std::optional<News> on_files(RunnerContext& c, const env::FileDone& done);

    /// Kept, or given up.
    bool over() const { return over_; }
    /// Why it was given up; "" if it was not.
    const std::string& problem() const { return problem_; }
    Instant deadline() const { return over_ || ticket_ ? Instant::max() : due_; }

private:
    std::optional<Ticket> ticket_;
    /// Of the last task, by the node's clock.
    WallTime ended_;
    Instant due_{};
    Duration pause_ = seconds(1);
    bool begun_ = false;
    bool over_ = false;
    std::string problem_;
};

}  // namespace nl::client
