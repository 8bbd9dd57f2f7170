#pragma once
// What a hook may ask of its task and do to it. The task's runner is the one implementation, and
// outlives its hooks.

#include "client/runner_context.h"
#include "client/task/task_env.h"
#include "client/task/token_change.h"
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
    /// Without what hooks have rendered.
    virtual TaskEnv make_env(const RunnerContext& c) const = 0;
    /// Something for its list of events.
    virtual void say(RunnerContext& c, model::TaskEvent event) = 0;
    /// What a hook saves is to be stored again.
    virtual void mark_changed() = 0;
    /// Ends it for good, as failed; nothing if it is being ended already.
    virtual void give_up(RunnerContext& c, const std::string& why) = 0;
    /// Every hook hears of it.
    virtual void share_vault_token(RunnerContext& c, const std::string& token) = 0;

    // While it is set up.

    /// Whether the setup stands at this hook, which has said `wait`.
    virtual bool awaits(const TaskHook& hook) const = 0;
    /// Asks the hook that waits again, and those after it.
    virtual void resume_setup(RunnerContext& c) = 0;
    /// The hook that waits has failed; the restart policy decides.
    virtual void fail_setup(RunnerContext& c, std::string why) = 0;
    /// True once after each restart of a task whose restart policy has render_templates.
    virtual bool take_render_again() = 0;

    // While it runs.

    /// False while it is being started or ended: what has changed is there for the next instance.
    virtual bool takes_changes() const = 0;
    virtual void restart_because(RunnerContext& c, const std::string& why) = 0;
    virtual void signal_because(
        RunnerContext& c, const std::string& name, const std::string& why
    ) = 0;
    /// Its id and driver are filled in.
    virtual void run_script(RunnerContext& c, ScriptCall script) = 0;
    /// Nothing unless it takes changes.
    virtual void token_changed(
        RunnerContext& c, const TokenChange& change, const std::string& why
    ) = 0;
};

}  // namespace nl::client
