#pragma once
// The interface through which hooks query and control their task. TaskRunner implements it and
// outlives its hooks.

#include "client/environment/task_env.h"
#include "client/runner_context.h"
#include "client/types/token_change.h"
#include "model/allocation/allocation.h"

#include <string>

namespace nl::client {

class TaskHook;

class TaskControl {
public:
    TaskControl() = default;
    TaskControl(const TaskControl&) = delete;
    TaskControl(TaskControl&&) = delete;
    TaskControl& operator=(const TaskControl&) = delete;
    TaskControl& operator=(TaskControl&&) = delete;
    virtual ~TaskControl() = default;

    virtual bool dead() const = 0;
    /// Returns the task's environment, excluding variables that hooks have rendered.
    virtual TaskEnv make_env(const RunnerContext& c) const = 0;
    /// Adds a task event.
    virtual void say(RunnerContext& c, model::TaskEvent event) = 0;
    /// Marks the hooks' state as needing to be persisted.
    virtual void mark_changed() = 0;
    /// Fails the task permanently. Does nothing if it is already stopping.
    virtual void give_up(RunnerContext& c, const std::string& why) = 0;
    /// Passes the Vault token to every hook.
    virtual void share_vault_token(RunnerContext& c, const std::string& token) = 0;

    // The following methods apply during setup.

    /// Returns true if setup is paused because this hook set `wait`.
    virtual bool awaits(const TaskHook& hook) const = 0;
    /// Reruns the waiting hook, and then the remaining hooks.
    virtual void resume_setup(RunnerContext& c) = 0;
    /// Fails the waiting hook and applies the restart policy.
    virtual void fail_setup(RunnerContext& c, std::string why) = 0;
    /// True once after each restart of a task whose restart policy has render_templates.
    virtual bool take_render_again() = 0;

    // The following methods apply while the task is running.

    /// Returns false while the task is starting or stopping. Changes then apply to its next
    /// attempt.
    virtual bool accepts_changes() const = 0;
    virtual void restart_because(RunnerContext& c, const std::string& why) = 0;
    virtual void signal_because(
        RunnerContext& c, const std::string& name, const std::string& why
    ) = 0;
    /// Runs a script in the task, after filling in the call's ID and driver.
    virtual void run_script(RunnerContext& c, ScriptCall script) = 0;
    /// Applies a token's change_mode, if accepts_changes() is true or if the task is starting with
    /// the old token in its variables.
    virtual void token_changed(
        RunnerContext& c, const TokenChange& change, const std::string& why
    ) = 0;
};

}  // namespace nl::client
