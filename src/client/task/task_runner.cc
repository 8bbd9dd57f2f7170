#include "client/task/task_runner.h"

#include "client/hooks/task_hooks.h"
#include "client/services/service_wait.h"
#include "client/lifecycle/signals.h"
#include "client/lifecycle/task_events.h"
#include "client/task/task_schedule.h"
#include "model/allocation/event_cause.h"
#include "model/allocation/instance_data.h"
#include "model/allocation/unproven_restart.h"
#include "model/runs/node_faults.h"
#include "model/runs/signal_target.h"
#include "model/runs/steps.h"
#include "model/runs/submission.h"
#include "model/runs/submitter.h"

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

/// A service's main tasks and every sidecar run again after a good end; batch tasks and one-off
/// life-cycle tasks are then complete.
bool restarts_on_success(
    const model::Job& job, const model::TaskGroup& group, const model::Task& task
) {
    if (task.lifecycle && !task.lifecycle->hook.empty()) {
        return task.lifecycle->sidecar;
    }
    return !model::runs_to_completion(job, group);
}

model::RestartPolicy policy_of(const model::TaskGroup& group, const model::Task& task) {
    if (task.restart_policy) {
        return *task.restart_policy;
    }
    return group.restart_policy ? *group.restart_policy : model::RestartPolicy{};
}

}  // namespace

TaskRunner::TaskRunner(
    std::shared_ptr<const model::Allocation> alloc,
    const model::TaskGroup& group,
    const model::Task& task,
    const TaskRecord* record
)
    : alloc_(std::move(alloc)),
      group_(&group),
      task_(&task),
      restarts_(
          policy_of(group, task),
          restarts_on_success(*alloc_->job, group, task),
          record != nullptr ? record->restarts : RestartCounters{}
      ),
      network_known_(!needs_namespace(group)) {
    state_.state = "pending";
    make_hooks(record);
    if (record != nullptr) {
        state_ = record->state;
        attempt_ = record->attempt;
        is_start_unconfirmed_ = record->starting;
        hooks_done_ = record->hooks_done;
        kill_reason_ = record->kill_reason;
        kill_fails_ = !kill_reason_.empty();
        kill_wanted_ = kill_fails_;
        tokens_changed_ = record->tokens_changed;
        if (record->handle) {
            handle_ = *record->handle;
        }
        if (state_.state == "dead") {
            phase_ = Phase::Dead;
        }
    }
}

void TaskRunner::update(
    std::shared_ptr<const model::Allocation> alloc,
    const model::TaskGroup& group,
    const model::Task& task
) {
    alloc_ = std::move(alloc);
    group_ = &group;
    task_ = &task;
    restarts_ = RestartTracker(
        policy_of(group, task), restarts_on_success(*alloc_->job, group, task), restarts_.counters()
    );
    schedule_due_ = has_schedule() ? Instant{} : Instant::max();
}

TaskId TaskRunner::id() const {
    return {alloc_->id, task_->name, attempt_};
}

TaskRecord TaskRunner::record() const {
    TaskRecord record;
    record.state = state_;
    record.attempt = attempt_;
    if (handle_) {
        record.handle = *handle_;
    }
    record.restarts = restarts_.counters();
    record.starting = is_start_unconfirmed_ || phase_ == Phase::Starting;
    record.tokens_changed = tokens_changed_;
    record.hooks_done = hooks_done_;
    record.kill_reason = kill_wanted_ && kill_fails_ ? kill_reason_ : "";
    for (const auto& hook : hooks_) {
        hook->save(record);
    }
    return record;
}

void TaskRunner::add_event(RunnerContext& c, model::TaskEvent event) {
    if (const std::string words = log_words(event); !words.empty()) {
        c.out.log.push_back(
            fmt::format("allocation {}: task \"{}\" {}", alloc_->id, task_->name, words)
        );
    }
    append_event(state_, std::move(event), c.now.wall);
    changed_ = true;
}

void TaskRunner::call(RunnerContext& c, decltype(DriverCall::what) what) {
    driver_ticket_ = c.tickets.issue(alloc_->id);
    c.out.drivers.push_back({driver_ticket_, task_->driver, id(), std::move(what)});
}

bool TaskRunner::fail_if_crashing(RunnerContext& c) {
    if (!c.settings.crashing_allocs.contains(alloc_->id)) {
        return false;
    }
    const std::string reason =
        "the allocation crashed the agent repeatedly; see crashes.log in the node's data directory";
    hooks_.clear();
    kill_as_failed(c, events::setup_failure(reason), reason);
    return true;
}

void TaskRunner::recover(RunnerContext& c) {
    // The servers may have replaced the allocation while the agent was away. A system job runs on
    // every node anyway.
    waits_for_servers_ = (c.settings.rebooted && alloc_->job->type != "system") ||
                         model::stop_on_client_after(*group_).ns > 0;
    is_start_unconfirmed_ = is_start_unconfirmed_ && !c.settings.rebooted;
    if (phase_ == Phase::Dead && !fail_if_crashing(c)) {
        // What they hold may still have to be given back.
        stop_hooks(c);
    }
    if (handle_ && phase_ != Phase::Dead) {
        phase_ = Phase::Recovering;
        found_again_ = true;
        call(c, CallRecover{*handle_});
        fail_if_crashing(c);
        return;
    }
    if (attempt_ > 0 && !is_start_unconfirmed_) {
        // Its end was written down; that the driver was told to forget it is not certain.
        call(c, CallDestroy{});
        handle_.reset();
        is_removal_unconfirmed_ = dead() && !c.settings.rebooted && !state_.events.empty() &&
                                  !state_.events.back().kill_error.empty();
    }
}

void TaskRunner::begin(RunnerContext& c) {
    if (phase_ != Phase::Waiting || (waits_for_servers_ && !c.servers_heard) || fail_if_crashing(c)) {
        return;
    }
    waits_for_servers_ = false;
    if (state_.events.empty()) {
        add_event(c, events::received());
    }
    const auto rest = is_to_rest(c);
    if (!rest) {
        hook_failed(c, "schedule", {HookFailure::Validation, rest.error().message});
        return;
    }
    if (*rest) {
        phase_ = Phase::Paused;
        return;
    }
    phase_ = Phase::Setup;
    next_hook_ = 0;
    if (attempt_ > 0) {
        for (const auto& hook : hooks_) {
            hook->setup_again(c);
        }
    }
    spec_ = TaskSpec{};
    if (attempt_ == 0) {
        add_event(c, events::setup("Building Task Directory"));
    }
    run_hooks(c);
}

TaskEnv TaskRunner::make_env(const RunnerContext& c, const HookEnv& hooks) const {
    const TaskPaths paths = has_own_files(task_->driver)
                                ? own_paths()
                                : host_paths(c.settings.alloc_root, alloc_->id, task_->name);
    TaskEnv env(
        {*alloc_,
         *alloc_->job,
         *group_,
         *task_,
         c.node,
         c.settings.region,
         c.settings.parent_cgroup,
         paths,
         network_.get(),
         hooks.secrets,
         c.settings.host_env_of(task_->driver)}
    );
    env.add(hooks.variables);
    return env;
}

TaskEnv TaskRunner::environment(const RunnerContext& c) const {
    const HookEnv hooks = hook_env();
    TaskEnv env = make_env(c, hooks);
    if (hooks.rendered != nullptr) {
        env.add(*hooks.rendered);
    }
    return env;
}

Instant TaskRunner::deadline() const {
    const bool scheduled = phase_ == Phase::Running || phase_ == Phase::Paused;
    Instant at = scheduled ? std::min(deadline_, schedule_due_) : deadline_;
    for (const auto& hook : hooks_) {
        at = std::min(at, hook->deadline());
    }
    return at;
}

void TaskRunner::start(RunnerContext& c) {
    // Starting is idempotent, so the same attempt finds its process if that exists.
    attempt_ += is_start_unconfirmed_ ? 0 : 1;
    changed_ = true;
    lost_secrets_ = false;
    found_again_ = false;
    spec_.id = id();
    spec_.driver = task_->driver;
    spec_.job_id = alloc_->job->id;
    spec_.group = group_->name;
    spec_.namespace_ = alloc_->namespace_;
    spec_.job_name = alloc_->job->name;
    spec_.alloc_name = alloc_->name;
    spec_.node_id = c.node.id.str();
    spec_.node_name = c.node.name;
    spec_.job_submitted = alloc_->job->submit_time;
    spec_.kill_timeout = kill_timeout(c);
    spec_.kill_signal = task_->kill_signal.empty() ? 0 : stop_signal();
    const auto is_sidecar_with_signal = [](const model::Task& task) {
        return task.lifecycle && task.lifecycle->sidecar &&
               parse_signal(task.kill_signal).value_or(kSigTerm) != kSigTerm;
    };
    spec_.stops_with_sidecar =
        !task_->lifecycle && std::ranges::any_of(group_->tasks, is_sidecar_with_signal);
    spec_.is_batch = model::runs_to_completion(*alloc_->job, *group_) &&
                     !restarts_on_success(*alloc_->job, *group_, *task_);
    if (model::submission_of(*alloc_->job).is_submitted) {
        // A process pool waits forever for a worker that was killed.
        spec_.stops_on_oom = true;
        constexpr std::int64_t kDefaultShmMb = 64;
        spec_.shm_bytes = std::max({spec_.memory_mb, spec_.memory_max_mb, kDefaultShmMb}) << 20;
    }
    phase_ = Phase::Starting;
    tokens_changed_ = {};
    token_restart_reason_.clear();
    for (const auto& hook : hooks_) {
        hook->starting();
    }
    call(c, CallStart{std::exchange(spec_, {})});
}

void TaskRunner::on_driver(RunnerContext& c, const DriverEvent& event) {
    const bool answer = event.ticket == driver_ticket_ && event.ticket.value != 0;
    if (event.id.attempt != attempt_) {
        return;
    }
    if (const auto* started = std::get_if<Started>(&event.what)) {
        if (phase_ == Phase::Starting && answer) {
            on_started(c, *started);
        }
    } else if (const auto* failed = std::get_if<StartFailed>(&event.what)) {
        if (phase_ != Phase::Starting || !answer) {
            return;
        }
        model::TaskEvent failure = events::driver_failure(failed->error.message);
        if (failed->is_node_fault) {
            failure.details[model::kNodeFaultDetail] = failed->error.message;
        }
        add_event(c, model::with_failure_cause(std::move(failure), failed->error.cause));
        if (kill_wanted_) {
            die(c, true);
            return;
        }
        decide(c, restarts_.after_start_error(failed->recoverable, c.now.wall, c.rng));
    } else if (std::get_if<Recovered>(&event.what) != nullptr) {
        if (phase_ == Phase::Recovering && answer) {
            on_recovered(c);
        } else if (phase_ == Phase::Stopping && answer) {
            is_unconfirmed_start_found_ = true;
            request_stop(c, stop_signal(), kill_timeout(c));
        }
    } else if (const auto* lost = std::get_if<RecoverFailed>(&event.what)) {
        if (phase_ == Phase::Recovering && answer) {
            lose_instance(c, lost->error.message);
        } else if (phase_ == Phase::Stopping && answer) {
            call(c, CallDestroy{});
        }
    } else if (const auto* exited = std::get_if<Exited>(&event.what)) {
        on_exit(c, *exited);
    } else if (const auto* message = std::get_if<DriverMessage>(&event.what)) {
        add_event(c, events::driver_message(message->message));
    } else if (const auto* done = std::get_if<CallDone>(&event.what)) {
        if (answer && (phase_ == Phase::Stopping || phase_ == Phase::Dead)) {
            on_stop_done(c, done->result);
        } else if (answer && !done->result && is_ending_for_restart()) {
            // Without another signal, the task would stay out of service although it runs.
            is_restart_signal_due_ = true;
            deadline_ = c.now.instant + kStopGrace;
        }
    }
}

void TaskRunner::note_start(RunnerContext& c) {
    add_event(c, events::started());
    if (state_.handover) {
        state_.handover->unused_data_reports.clear();
    }
}

void TaskRunner::on_started(RunnerContext& c, const Started& started) {
    handle_ = started.handle;
    is_start_unconfirmed_ = false;
    state_.state = "running";
    state_.failed = false;
    state_.started_at = started.at;
    state_.finished_at = {};
    phase_ = Phase::Running;
    note_start(c);
    for (const auto& hook : hooks_) {
        hook->started(c);
    }
    do_as_requested(c);
}

void TaskRunner::on_recovered(RunnerContext& c) {
    phase_ = Phase::Running;
    c.out.log.push_back(
        fmt::format("allocation {}: reattached to running task \"{}\"", alloc_->id, task_->name)
    );
    schedule_due_ = has_schedule() ? Instant{} : Instant::max();
    // A task that ended with its machine counts as running until its driver tells: nothing may
    // be written before the memory for its secrets is there.
    if (!model::is_submitter_task(*task_)) {
        directory_ticket_ = c.tickets.issue(alloc_->id);
        c.out.files.push_back({directory_ticket_, task_directory(*alloc_, *task_, true)});
    }
    for (const auto& hook : hooks_) {
        hook->recovered(c);
    }
    do_as_requested(c);
}

void TaskRunner::lose_instance(RunnerContext& c, std::string why) {
    // A system job runs on every node anyway.
    waits_for_servers_ = !c.servers_heard && alloc_->job->type != "system";
    add_event(c, events::failed_restoring(waits_for_servers_, std::move(why)));
    call(c, CallDestroy{});
    handle_.reset();
    state_.state = "pending";
    phase_ = Phase::Waiting;
    if (kill_wanted_) {
        die(c, kill_fails_);
    }
}

void TaskRunner::use_network(
    RunnerContext& c, std::shared_ptr<const NetworkState> network, bool made
) {
    network_ = std::move(network);
    network_known_ = true;
    if (phase_ == Phase::Setup && std::exchange(waits_for_network_, false)) {
        run_hooks(c);
    } else if (made && handle_) {
        leaves_network_ = true;
        leave_lost_network(c);
    }
}

void TaskRunner::leave_lost_network(RunnerContext& c) {
    if (leaves_network_ && phase_ == Phase::Running) {
        leaves_network_ = false;
        static_cast<void>(restart(
            c, "The allocation's network was lost and has been recreated", RestartKind::Wanted, true
        ));
    }
}

void TaskRunner::network_failed(RunnerContext& c, const std::string& why) {
    if (phase_ == Phase::Setup && std::exchange(waits_for_network_, false)) {
        hook_failed(c, "network", {HookFailure::Setup, why});
    }
}

void TaskRunner::on_exit(RunnerContext& c, const Exited& exited) {
    const ExitResult& result = exited.result;
    switch (phase_) {
        case Phase::Starting:
        case Phase::Running:
        case Phase::Recovering:
        case Phase::ShutdownDelay:
        case Phase::Stopping:
            break;
        case Phase::Waiting:
        case Phase::Setup:
        case Phase::Restarting:
        case Phase::Paused:
        case Phase::Dead:
            // Told twice; the first time it was handled.
            return;
    }
    state_.cpu_time = state_.cpu_time + result.cpu_time;
    state_.peak_memory_bytes = std::max(state_.peak_memory_bytes, result.peak_memory_bytes);
    const bool stopping = phase_ == Phase::Stopping || phase_ == Phase::ShutdownDelay;
    deadline_ = Instant::max();
    leaves_network_ = false;
    is_start_unconfirmed_ = false;
    is_restart_signal_due_ = false;
    const bool is_complete =
        RestartTracker(restarts_).after_exit(result, c.now.wall, c.rng).verdict ==
        RestartVerdict::Complete;
    // An interrupted task may have done all its work, so only its job can allow another run.
    const bool has_outcome = is_complete || result.interrupted;
    if (found_again_ && c.settings.rebooted && !stopping && !has_outcome) {
        restart_wanted_ = false;
        // It was running, so its earlier failures have ended.
        if (state_.trouble) {
            state_.trouble->failures = 0;
        }
        lose_instance(c, "the machine was restarted");
        return;
    }
    if (phase_ == Phase::Starting) {
        // A short program's end overtook the answer to its start.
        state_.started_at = c.now.wall;
        note_start(c);
    }
    ExitResult reported = result;
    // The driver of items measures every supervised task, whose events must stay as in Nomad.
    if (!model::is_submitter_task(*task_)) {
        reported.stdout_bytes.reset();
    }
    add_event(c, events::terminated(reported));
    // The record with this end is written before the driver forgets it: effects are carried out in
    // that order.
    call(c, CallDestroy{});
    handle_.reset();
    // A member's output must not reach the servers' log or a notification.
    const std::string last_error = model::is_member_namespace(alloc_->namespace_) ? "" : exited.last_error;
    if (std::exchange(restart_wanted_, false) && !kill_wanted_) {
        switch (restart_kind_) {
            case RestartKind::Failure:
                decide(c, restarts_.after_failure(c.now.wall, c.rng), last_error);
                return;
            case RestartKind::Wanted:
                follow(c, {RestartVerdict::Restart, {}, ""});
                return;
            case RestartKind::Pause:
                state_.state = "pending";
                phase_ = Phase::Waiting;
                begin(c);
                return;
            case RestartKind::Anew:
                wait_again(c);
                return;
        }
    }
    if (stopping || kill_wanted_) {
        if (kill_fails_) {
            note_failure(state_, last_error, c.now.wall);
        }
        add_event(c, events::killed());
        die(c, kill_fails_);
        return;
    }
    // A pipeline exits with 0 when the memory limit kills any but its last program.
    if (result.oom_killed && model::submission_of(*alloc_->job).is_submitted) {
        decide(c, restarts_.after_failure(c.now.wall, c.rng), last_error);
        return;
    }
    RestartDecision decision = restarts_.after_exit(result, c.now.wall, c.rng);
    if (result.interrupted && decision.verdict == RestartVerdict::Fail) {
        // Exit code 0 does not explain the failure.
        decision.reason = fmt::format("{} ({})", decision.reason, result.error);
    }
    decide(c, decision, last_error);
}

void TaskRunner::decide(RunnerContext& c, const RestartDecision& decision, std::string last_error) {
    if (!kill_wanted_ && decision.verdict != RestartVerdict::Complete) {
        note_failure(state_, std::move(last_error), c.now.wall);
    }
    follow(c, decision);
}

void TaskRunner::follow(RunnerContext& c, const RestartDecision& decision) {
    if (kill_wanted_) {
        die(c, false);
        return;
    }
    switch (decision.verdict) {
        case RestartVerdict::Complete:
            die(c, false);
            return;
        case RestartVerdict::Fail:
            add_event(c, events::not_restarting(decision.reason));
            die(c, true);
            return;
        case RestartVerdict::Restart:
            break;
    }
    state_.state = "pending";
    ++state_.restarts;
    state_.last_restart = c.now.wall;
    restart_again_ = true;
    model::TaskEvent event = events::restarting(decision.reason, decision.delay);
    event.message = decision.left;
    add_event(c, std::move(event));
    phase_ = Phase::Restarting;
    deadline_ = c.now.instant + decision.delay;
    if (decision.delay.ns <= 0) {
        tick(c);
    }
}

void TaskRunner::tick(RunnerContext& c) {
    for (const auto& hook : hooks_) {
        hook->tick(c);
    }
    if (schedule_due_ <= c.now.instant) {
        follow_schedule(c);
    }
    if (deadline_ > c.now.instant) {
        return;
    }
    deadline_ = Instant::max();
    if (phase_ == Phase::Restarting) {
        phase_ = Phase::Waiting;
        // Services that it comes after are asked for anew, which its allocation does.
        if (awaited_services(*alloc_->job, *group_, *task_).empty()) {
            begin(c);
        }
    } else if (phase_ == Phase::ShutdownDelay) {
        stop_now(c);
    } else if (phase_ == Phase::Stopping) {
        force_stop(c);
    } else if (phase_ == Phase::Dead && is_removal_unconfirmed_) {
        call(c, CallDestroy{});
    }
}

Result<void> TaskRunner::restart(
    RunnerContext& c, std::string reason, RestartKind kind, bool skip_shutdown_delay
) {
    if (phase_ != Phase::Running || restart_wanted_) {
        return fail(ErrorCode::FailedPrecondition, "Task not running");
    }
    add_event(c, events::restart_signaled(std::move(reason)));
    end_instance(c, kind, skip_shutdown_delay);
    return {};
}

Result<void> TaskRunner::restart_on_request(
    RunnerContext& c, std::string reason, RestartKind kind, bool skip_shutdown_delay
) {
    if (start_now(c, reason)) {
        return {};
    }
    const bool comes_up = restart_wanted_ || phase_ == Phase::Waiting || phase_ == Phase::Setup ||
                          phase_ == Phase::Starting || phase_ == Phase::Recovering;
    if (!comes_up || kill_wanted_) {
        return restart(c, std::move(reason), kind, skip_shutdown_delay);
    }
    if (!state_.started_at.is_zero()) {
        next_restart_ = std::move(reason);
        next_restart_skips_delay_ = skip_shutdown_delay;
    }
    return {};
}

void TaskRunner::do_as_requested(RunnerContext& c) {
    if (std::exchange(kill_wanted_, false)) {
        kill(c, std::nullopt, skip_shutdown_delay_);
    } else if (!next_restart_.empty()) {
        static_cast<void>(restart(
            c, std::exchange(next_restart_, {}), RestartKind::Wanted, next_restart_skips_delay_
        ));
    } else if (!token_restart_reason_.empty()) {
        restart_because(c, std::exchange(token_restart_reason_, {}));
    }
}

bool TaskRunner::start_now(RunnerContext& c, std::string reason) {
    if (phase_ != Phase::Restarting) {
        return false;
    }
    add_event(c, events::restart_signaled(std::move(reason)));
    deadline_ = c.now.instant;
    tick(c);
    return true;
}

bool TaskRunner::start_over(RunnerContext& c, std::string reason, bool skip_shutdown_delay) {
    if (phase_ == Phase::Running && !restart_wanted_) {
        add_event(c, events::restart_signaled(std::move(reason)));
        end_instance(c, RestartKind::Anew, skip_shutdown_delay);
    } else if (phase_ == Phase::Dead) {
        add_event(c, events::restart_signaled(std::move(reason)));
        // Those that ended with it follow nothing any more.
        make_hooks(nullptr);
        kill_wanted_ = false;
        kill_fails_ = false;
        state_.failed = false;
        state_.finished_at = {};
        is_removal_unconfirmed_ = false;
        wait_again(c);
    } else {
        return false;
    }
    return true;
}

bool TaskRunner::has_unproven_restart() const {
    return std::ranges::any_of(state_.events, [](const model::TaskEvent& event) {
        return event.details.contains(model::kUnprovenRestartDetail);
    });
}

void TaskRunner::set_unproven_restart(bool is_unproven) {
    if (state_.events.empty() || has_unproven_restart() == is_unproven) {
        return;
    }
    for (model::TaskEvent& event : state_.events) {
        event.details.erase(model::kUnprovenRestartDetail);
    }
    if (is_unproven) {
        state_.events.back().details[model::kUnprovenRestartDetail] = "true";
    }
    changed_ = true;
}

void TaskRunner::wait_again(RunnerContext& c) {
    state_.state = "pending";
    ++state_.restarts;
    state_.last_restart = c.now.wall;
    restart_again_ = true;
    add_event(c, events::restarting("", {}));
    phase_ = Phase::Waiting;
}

Result<void> TaskRunner::signal(RunnerContext& c, int number) {
    if (!has_instance()) {
        return fail(ErrorCode::FailedPrecondition, "Task not running");
    }
    const int plain = model::number_of_signal(number);
    if (plain != number && !model::is_submitter_task(*task_)) {
        return fail(
            ErrorCode::InvalidArgument, "only a signal for `job submit -here` can have a target"
        );
    }
    add_event(c, events::signaling(signal_name(plain), "User sent signal"));
    send_signal(c, number);
    return {};
}

void TaskRunner::send_signal(RunnerContext& c, int number) {
    // It bypasses call(), so that its response is not taken for that of a stop in progress.
    c.out.drivers.push_back({c.tickets.issue(alloc_->id), task_->driver, id(), CallSignal{number}});
}

void TaskRunner::abandon(RunnerContext& c, model::TaskEvent event) {
    if (phase_ != Phase::Dead) {
        add_event(c, std::move(event));
        die(c, true);
    }
}

void TaskRunner::die(RunnerContext& c, bool failed) {
    if (is_start_unconfirmed_) {
        kill_wanted_ = true;
        kill_fails_ = failed;
        files_.clear();
        stop_now(c);
        return;
    }
    phase_ = Phase::Dead;
    next_restart_.clear();
    deadline_ = Instant::max();
    stop_hooks(c);
    state_.state = "dead";
    state_.failed = failed;
    state_.finished_at = c.now.wall;
    changed_ = true;
}

}  // namespace nl::client
