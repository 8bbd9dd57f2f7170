#pragma once
// One thing that a task needs besides its driver: a directory, a token, rendered files. Before each
// start the hooks run in the order of their list (task_hooks.h); each looks at the task, may change
// the TaskSpec that the driver will get, and answers the file work that must be done before the
// next one. Each is idempotent: a restart runs them again. A hook that goes on working while the
// task runs overrides what else it wants to hear of. After Nomad's client/allocrunner/taskrunner
// hooks.

#include "client/hooks/task_control.h"
#include "client/local_state.h"
#include "client/runner_context.h"
#include "client/environment/task_env.h"
#include "env/task_files.h"
#include "model/allocation/allocation.h"

#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace nl::client {

using FileWork = decltype(env::FileCall::work);

/// Which event a failed hook leaves.
enum class HookFailure : unsigned char { Validation, Setup, Hook, Artifact };

struct HookError {
    HookFailure kind{HookFailure::Hook};
    std::string message;
};

using HookResult = std::expected<std::vector<FileWork>, HookError>;

/// What a hook is made of. `task` belongs to `alloc`.
struct HookInputs {
    std::shared_ptr<const model::Allocation> alloc;
    const model::Task& task;
    /// What the local state held; empty for a task that is new.
    const TaskRecord& record;
    TaskControl& control;
};

/// What hooks know of the task's environment.
struct HookEnv {
    /// Over the task's own.
    StringMap variables;
    /// As "secret.NAME.KEY", for the job to refer to.
    const StringMap* secrets{};
    /// Made from all the rest, and over it.
    const StringMap* rendered{};
};

/// Changed files that wait for the allocation's turn.
struct HeldFiles {
    /// When the newest came; zero: none wait.
    WallTime since;
    std::vector<std::string> destinations;
    /// Nothing else is still to be written.
    bool rest_written{true};
};

struct TaskHookContext {
    RunnerContext& runner;
    const model::Allocation& alloc;
    const model::TaskGroup& group;
    const model::Task& task;
    const model::Node& node;
    const RunnerSettings& settings;
    const TaskPaths& paths;
    /// Both are built up by the hooks.
    TaskEnv& env;
    TaskSpec& spec;
    /// For the task's list.
    std::vector<model::TaskEvent>& events;
    /// Set by a hook that is not done: the setup stands until it calls TaskControl::resume_setup.
    bool wait{};
    /// The allocation's namespace, if it has one.
    const NetworkState* network{};
    /// An earlier attempt has run, and is over.
    bool tried_before{};
    /// How many there were in this allocation.
    std::uint64_t earlier_attempts{};
};

class TaskHook {
public:
    virtual ~TaskHook() = default;
    /// A literal.
    virtual std::string_view name() const = 0;

    // Before a start.

    virtual HookResult prestart(TaskHookContext& context) = 0;
    /// Done once for a task, not again when it is restarted.
    virtual bool once() const { return false; }
    /// Of a hook that was done once: what it put into secrets/, which is gone.
    virtual HookResult after_lost_secrets(TaskHookContext&) const { return {}; }
    /// What a failure of the hook's file work is.
    virtual HookFailure work_failure() const { return HookFailure::Setup; }
    /// What it gives may run out while the hooks right after it wait: it is asked again with them.
    /// Such a hook answers no file work.
    virtual bool expires() const { return false; }

    // The task's life.

    /// Before the first hook's prestart, if the task has been started before.
    virtual void setup_again(RunnerContext&) {}
    /// The driver is about to be asked.
    virtual void starting() {}
    virtual void started(RunnerContext&) {}
    /// It was found running after a restart of the agent; no prestart has run.
    virtual void recovered(RunnerContext&) {}
    /// What was written into the task's directory is gone.
    virtual void files_lost() {}
    /// It has ended for good, perhaps under an earlier agent. In the reverse order of the list.
    virtual void stop(RunnerContext&) {}

    // The node's events. True: it was the hook's own, and no other is asked.

    virtual bool on_files(RunnerContext&, const env::FileDone&) { return false; }
    virtual bool on_watch(RunnerContext&, const protocol::WatchUpdate&) { return false; }
    virtual bool on_vault(RunnerContext&, const VaultDone&) { return false; }
    virtual void use_vault_token(RunnerContext&, const std::string&) {}
    virtual void tick(RunnerContext&) {}
    virtual Instant deadline() const { return Instant::max(); }

    // What it holds.

    virtual void save(TaskRecord&) const {}
    virtual void add_env(HookEnv&) const {}
    virtual void add_held(HeldFiles&) const {}
    /// The allocation's turn has come.
    virtual void take_held(RunnerContext&) {}
};

}  // namespace nl::client
