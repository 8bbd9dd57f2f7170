#pragma once
// One task of an allocation, from its hooks to its end: a state machine on events. Owned by its
// AllocRunner, which decides when it may begin (life-cycle order) and when it must end. Effects go
// to the context; what changed is asked for afterwards.
//
//   Waiting -> Setup (hooks) -> Starting -> Running -> (Restarting -> Setup ...) -> Dead
//                  Running -> ShutdownDelay -> Stopping -> Dead           Recovering -> Running |
//                  Setup                                  Waiting | Running -> Paused -> Waiting
// Invariant: the driver holds at most one instance of a task (attempt), and only in Starting,
// Running, ShutdownDelay, Stopping, Recovering.

#include "client/environment/task_env.h"
#include "client/hooks/task_hook.h"
#include "client/lifecycle/restart_tracker.h"
#include "client/lifecycle/task_failures.h"
#include "client/local_state.h"
#include "client/runner_context.h"
#include "model/allocation/allocation.h"
#include "model/job/restart_modes.h"
#include "protocol/node_watches.h"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace nl::client {

/// After signal, timeout and this long without an end, the driver is told to destroy what is left.
/// A task that may write lasting data is instead killed at this interval until its exit is known.
inline constexpr Duration kStopGrace = seconds(10);

class TaskRunner final : private TaskControl {
public:
    enum class Phase : unsigned char {
        Waiting,
        Setup,
        Starting,
        Running,
        Restarting,
        ShutdownDelay,
        Stopping,
        Recovering,
        Paused,
        Dead
    };

    /// `record` is what the local state held, if anything.
    TaskRunner(
        std::shared_ptr<const model::Allocation> alloc,
        const model::TaskGroup& group,
        const model::Task& task,
        const TaskRecord* record
    );

    /// The allocation changed in place; takes effect at the next start.
    void update(
        std::shared_ptr<const model::Allocation> alloc,
        const model::TaskGroup& group,
        const model::Task& task
    );
    /// Finds the task again after a restart of the agent. Only once, before anything else.
    void recover(RunnerContext& c);
    /// Out of Waiting.
    void begin(RunnerContext& c);
    /// Ends it for good; `reason` comes first in its events. Again: no effect.
    void kill(
        RunnerContext& c, std::optional<model::TaskEvent> reason, bool skip_shutdown_delay = false
    );
    /// The same; the reason is told with its killing.
    void kill_because(RunnerContext& c, std::string reason);
    /// Ends it for good with SIGKILL, also if it is already being stopped.
    void kill_at_once(RunnerContext& c);
    /// Ends it for good, as failed.
    void kill_as_failed(RunnerContext& c, model::TaskEvent reason, std::string kill_reason);
    /// What a restart counts as. Only Wanted and Anew wait for the task's shutdown delay.
    enum class RestartKind : unsigned char { Wanted, Failure, Pause, Anew };
    /// Ends the instance and starts the next one, at once or as the restart policy says. Errors:
    /// FailedPrecondition if it is not running.
    Result<void> restart(
        RunnerContext& c, std::string reason, RestartKind kind = RestartKind::Wanted, bool skip_shutdown_delay = false
    );
    /// Somebody asks for a restart: it comes at once, without the delay that a failure has, and
    /// once the task is up where it is just being restarted. One that has yet to begin only begins.
    /// Errors: FailedPrecondition if it has ended, or is about to.
    Result<void> restart_on_request(
        RunnerContext& c, std::string reason, RestartKind kind, bool skip_shutdown_delay
    );
    /// Returns true while a restart waits for the old instance to exit.
    bool is_ending_for_restart() const { return phase_ == Phase::Running && restart_wanted_; }
    /// Returns true if that restart is one of all tasks, in life-cycle order.
    bool is_starting_over() const {
        return is_ending_for_restart() && restart_kind_ == RestartKind::Anew;
    }
    /// Sends the kill signal of a restart, if it has not been sent and the shutdown delay is over.
    void continue_restart(RunnerContext& c);
    /// Ends the delay before its next start. False if it does not wait for one.
    bool start_now(RunnerContext& c, std::string reason);
    /// Back to Waiting, from where its life-cycle lets it begin: also if it has ended. False
    /// if it neither runs nor has ended.
    bool start_over(RunnerContext& c, std::string reason, bool skip_shutdown_delay);
    /// These read and write model::kUnprovenRestartDetail.
    bool has_unproven_restart() const;
    void set_unproven_restart(bool is_unproven);
    Result<void> signal(RunnerContext& c, int number);
    /// Somebody wants it to rest ("pause"), to run whatever its schedule says ("run"), or to follow
    /// its schedule again ("scheduled"; without one it runs). Stays so when the agent starts again.
    /// Errors: InvalidArgument (another word), FailedPrecondition (it has ended).
    Result<void> pause(RunnerContext& c, std::string_view state);
    /// It never ran and never will: the allocation failed before.
    void abandon(RunnerContext& c, model::TaskEvent event);

    /// Something for its list of events, from outside.
    void say(RunnerContext& c, model::TaskEvent event) override { add_event(c, std::move(event)); }

    /// Of a check of its own or of its group.
    void on_check(RunnerContext& c, const CheckFinding& found, const std::string& last_error) {
        changed_ = note_check(state_, found, last_error, c.now.wall) || changed_;
    }

    /// The allocation's namespace, as it is now. `made`: another than before, which a running task
    /// moves to.
    void use_network(RunnerContext& c, std::shared_ptr<const NetworkState> network, bool made);
    /// Something ended, perhaps with the namespace: it is looked at before the task's next start.
    void doubt_network() { network_known_ = !needs_namespace(*group_); }
    /// Restarts a task that runs in a network which is no more.
    void leave_lost_network(RunnerContext& c);
    bool waits_for_network() const { return phase_ == Phase::Setup && waits_for_network_; }
    /// It cannot be looked at; the restart policy decides.
    void network_failed(RunnerContext& c, const std::string& why);

    void on_files(RunnerContext& c, const env::FileDone& done);
    void on_driver(RunnerContext& c, const DriverEvent& event);
    void on_watch(RunnerContext& c, const protocol::WatchUpdate& update);
    void on_script(RunnerContext& c, const ScriptDone& done);
    void on_vault(RunnerContext& c, const VaultDone& done);
    void tick(RunnerContext& c);
    Instant deadline() const;

    const model::Task& task() const { return *task_; }
    const model::TaskState& state() const { return state_; }
    Phase phase() const { return phase_; }
    bool dead() const override { return phase_ == Phase::Dead; }
    bool failed() const { return state_.failed; }
    bool running() const { return phase_ == Phase::Running || phase_ == Phase::ShutdownDelay; }
    /// Returns true while its process exists, also if that is being stopped.
    bool has_instance() const { return running() || (phase_ == Phase::Stopping && handle_); }
    /// Returns true if it counts as dead, but its driver has yet to confirm that nothing is left.
    bool is_removal_unconfirmed() const { return is_removal_unconfirmed_; }
    model::HandoverFacts& edit_handover_facts() {
        changed_ = true;
        return state_.handover.ensure();
    }
    /// It did what it was for, though its group serves.
    bool succeeded() const {
        return dead() && !failed() && !state_.started_at.is_zero() &&
               restarts_.policy().mode == model::kUntilSuccess;
    }
    /// Its schedule keeps it from running.
    bool rests() const { return phase_ == Phase::Paused; }
    /// It has failed, and its restart policy delays its next start beyond `now`.
    bool backs_off(Instant now) const { return phase_ == Phase::Restarting && now < deadline_; }
    /// Its services are to be offered.
    bool serving() const { return phase_ == Phase::Running && !kill_wanted_ && !restart_wanted_; }
    std::uint64_t attempt() const { return attempt_; }
    /// Returns true if an attempt has ended, and the task would start again.
    bool is_between_attempts() const {
        return attempt_ > 0 && !is_start_unconfirmed_ &&
               (phase_ == Phase::Waiting || phase_ == Phase::Setup || phase_ == Phase::Restarting);
    }

    /// When files or tokens changed that wait for the allocation's turn; zero: none wait.
    WallTime waits_since() const;
    /// Their destinations.
    std::vector<std::string> waiting_files() const;
    /// Writes them. The task needs a restart, once has_files() holds.
    void take_files(RunnerContext& c);
    /// All of its templates are rendered and written.
    bool has_files() const { return held_files().rest_written; }
    /// The address that its driver gave it, if any.
    DriverNetwork driver_network() const {
        return handle_ && handle_->network ? *handle_->network : DriverNetwork{};
    }
    /// What its services are interpolated with: what the task itself sees.
    TaskEnv environment(const RunnerContext& c) const;
    bool waits_for(Ticket ticket) const {
        return files_.contains(ticket) || driver_ticket_ == ticket;
    }
    /// True once after each change of what is stored and reported.
    bool take_changed() { return std::exchange(changed_, false); }
    TaskRecord record() const;

private:
    /// File work of a hook.
    struct HookWork {
        std::string_view hook;
        bool once{};
        HookFailure failure{};
    };

    // For its hooks.
    TaskEnv make_env(const RunnerContext& c) const override { return make_env(c, hook_env()); }
    void mark_changed() override { changed_ = true; }
    void give_up(RunnerContext& c, const std::string& why) override;
    void share_vault_token(RunnerContext& c, const std::string& token) override;
    bool awaits(const TaskHook& hook) const override {
        return phase_ == Phase::Setup && awaited_ == &hook;
    }
    void resume_setup(RunnerContext& c) override { run_hooks(c); }
    void fail_setup(RunnerContext& c, std::string why) override;
    bool take_render_again() override;
    bool accepts_changes() const override { return phase_ == Phase::Running && !kill_wanted_; }
    void restart_because(RunnerContext& c, const std::string& why) override;
    void signal_because(RunnerContext& c, const std::string& name, const std::string& why) override;
    void run_script(RunnerContext& c, ScriptCall script) override;
    void token_changed(RunnerContext& c, const TokenChange& change, const std::string& why)
        override;

    /// `record` may be null.
    void make_hooks(const TaskRecord* record);
    void stop_hooks(RunnerContext& c);
    /// Drops the hooks and fails the task if its allocation keeps crashing the agent. Returns
    /// whether it does.
    bool fail_if_crashing(RunnerContext& c);
    HookEnv hook_env() const;
    HeldFiles held_files() const;
    void on_started(RunnerContext& c, const Started& started);
    void on_recovered(RunnerContext& c);
    void wait_again(RunnerContext& c);
    /// The task is up: whoever asked for its end or a restart meanwhile has it now.
    void do_as_requested(RunnerContext& c);
    void run_hooks(RunnerContext& c);
    /// False: it waits or has failed.
    bool run_hook(RunnerContext& c, TaskHook& hook, const TaskPaths& paths, TaskEnv& env);
    void start(RunnerContext& c);
    void hook_failed(RunnerContext& c, std::string_view hook, const HookError& error);
    void on_exit(RunnerContext& c, const Exited& exited);
    /// Nobody ended it: it went with the machine, or with what held it. It begins anew if the
    /// servers want it still.
    void lose_instance(RunnerContext& c, std::string why);
    /// What was in the task's directory before is gone (env::MakeTaskDir's answer).
    void note_lost_files(std::string_view made);
    /// After an attempt that ended by itself or did not begin.
    void decide(RunnerContext& c, const RestartDecision& decision, std::string last_error = {});
    void follow(RunnerContext& c, const RestartDecision& decision);
    TaskEnv make_env(const RunnerContext& c, const HookEnv& hooks) const;
    /// Whether its schedule wants it to rest; tells changes, and sets when to look again. Errors:
    /// InvalidArgument.
    Result<bool> is_to_rest(RunnerContext& c);
    void follow_schedule(RunnerContext& c);
    bool has_schedule() const { return task_->schedule || !state_.paused.empty(); }
    /// Ends the instance; what comes after is told by `kind`.
    void end_instance(RunnerContext& c, RestartKind kind, bool skip_shutdown_delay = false);
    /// The job's kill_signal, else what tasks of the driver are used to.
    int stop_signal() const;
    void stop_now(RunnerContext& c);
    void request_stop(RunnerContext& c, int signal, Duration timeout);
    /// Handles an instance whose exit the driver has not reported within kStopGrace.
    void force_stop(RunnerContext& c);
    void on_stop_failed(RunnerContext& c, const Error& error);
    /// Handles the driver's response while the task is being stopped, or has been given up.
    void on_stop_done(RunnerContext& c, const Result<void>& result);
    void destroy_instance(RunnerContext& c);
    void send_signal(RunnerContext& c, int number);
    void note_start(RunnerContext& c);
    void die(RunnerContext& c, bool failed);
    void add_event(RunnerContext& c, model::TaskEvent event);
    void call(RunnerContext& c, decltype(DriverCall::what) what);
    Duration kill_timeout(const RunnerContext& c) const;
    TaskId id() const;

    std::shared_ptr<const model::Allocation> alloc_;
    const model::TaskGroup* group_;
    const model::Task* task_;
    Phase phase_ = Phase::Waiting;
    model::TaskState state_;
    std::uint64_t attempt_ = 0;
    std::optional<TaskHandle> handle_;
    RestartTracker restarts_;
    std::vector<std::unique_ptr<TaskHook>> hooks_;
    /// Where the setup goes on.
    std::size_t next_hook_ = 0;
    /// The hook at which it stands, if any.
    const TaskHook* awaited_ = nullptr;
    TaskSpec spec_;
    std::shared_ptr<const NetworkState> network_;
    bool network_known_;
    bool waits_for_network_ = false;
    /// It was started in the one before.
    bool leaves_network_ = false;
    /// A look at the directory of a task that was found again.
    Ticket directory_ticket_;
    /// Files in secrets/ that a hook puts there once have to be put there again.
    bool lost_secrets_ = false;
    /// The instance was started by an earlier run of the agent.
    bool found_again_ = false;
    /// File work of the hook that is running.
    std::map<Ticket, HookWork> files_;
    std::string files_error_;
    Ticket driver_ticket_;
    Instant deadline_{Instant::max()};
    Instant schedule_due_{Instant::max()};
    /// An earlier agent requested this attempt's start and recorded no response. Its process may
    /// run, so the task is not dead until the driver has confirmed that there is none.
    bool is_start_unconfirmed_ = false;
    /// The driver has found the process of that start, so it can be stopped like any other.
    bool is_unconfirmed_start_found_ = false;
    bool is_removal_unconfirmed_ = false;
    bool kill_wanted_ = false;
    bool restart_wanted_ = false;
    RestartKind restart_kind_{};
    bool is_restart_signal_due_ = false;
    bool awaits_exit_confirmation_ = false;
    bool is_killed_at_once_ = false;
    /// Why it is to be restarted once it is up; "" if it is not.
    std::string next_restart_;
    bool next_restart_skips_delay_ = false;
    bool kill_fails_ = false;
    std::string kill_reason_;
    bool is_killed_by_template_ = false;
    std::vector<std::string> hooks_done_;
    /// Tokens changed that the task takes with the next start, in the allocation's turn.
    WallTime tokens_changed_;
    /// Set if a token in its variables was replaced during this start, so it must restart once up.
    std::string token_restart_reason_;
    bool restart_again_ = false;
    bool skip_shutdown_delay_ = false;
    /// It may already run elsewhere, so no process starts until the servers have been heard.
    bool waits_for_servers_ = false;
    bool changed_ = false;
};

}  // namespace nl::client
