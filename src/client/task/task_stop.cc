// Stops a task, honoring its shutdown delay, kill signal and kill timeout.
#include "client/lifecycle/signals.h"
#include "client/lifecycle/task_events.h"
#include "client/task/task_runner.h"
#include "model/allocation/event_cause.h"
#include "model/allocation/instance_data.h"

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

bool writes_lasting_data(const model::TaskGroup& group) {
    return model::has_sticky_disk(group) ||
           std::ranges::any_of(group.volumes, [](const auto& v) { return !v.second.read_only; });
}

}  // namespace

void TaskRunner::kill(
    RunnerContext& c, std::optional<model::TaskEvent> reason, bool skip_shutdown_delay
) {
    if (kill_wanted_ || phase_ == Phase::Dead) {
        return;
    }
    kill_wanted_ = true;
    skip_shutdown_delay_ = skip_shutdown_delay;
    if (reason) {
        add_event(c, std::move(*reason));
    }
    switch (phase_) {
        case Phase::Waiting:
        case Phase::Paused:
            die(c, kill_fails_);
            return;
        case Phase::Restarting:
            add_event(c, events::killed());
            die(c, kill_fails_);
            return;
        case Phase::Setup:
            // The results of pending hook operations are no longer needed.
            files_.clear();
            add_event(c, events::killed());
            die(c, kill_fails_);
            return;
        case Phase::Starting:
        case Phase::Recovering:
        case Phase::ShutdownDelay:
        case Phase::Stopping:
        case Phase::Dead:
            // These phases check kill_wanted_ when their pending operation completes.
            return;
        case Phase::Running:
            break;
    }
    if (task_->shutdown_delay.ns > 0 && !skip_shutdown_delay) {
        add_event(c, events::shutdown_delay(task_->shutdown_delay));
        phase_ = Phase::ShutdownDelay;
        deadline_ = c.now.instant + task_->shutdown_delay;
        return;
    }
    const auto& wish = alloc_->desired_transition;
    if (task_->shutdown_delay.ns > 0 && wish && wish->no_shutdown_delay.value_or(false)) {
        const std::string delay = to_string(task_->shutdown_delay);
        add_event(
            c,
            events::said(
                "Skipping shutdown delay",
                fmt::format("Skipping shutdown_delay of {} before killing the task.", delay)
            )
        );
    }
    stop_now(c);
}

void TaskRunner::kill_because(RunnerContext& c, std::string reason) {
    if (!kill_wanted_ && phase_ != Phase::Dead) {
        kill_reason_ = std::move(reason);
        kill(c, std::nullopt);
    }
}

void TaskRunner::kill_at_once(RunnerContext& c) {
    is_killed_at_once_ = true;
    skip_shutdown_delay_ = true;
    if (phase_ == Phase::ShutdownDelay || phase_ == Phase::Stopping) {
        stop_now(c);
    } else {
        kill(c, std::nullopt, true);
    }
}

void TaskRunner::kill_as_failed(
    RunnerContext& c, model::TaskEvent reason, std::string kill_reason
) {
    if (kill_wanted_ || phase_ == Phase::Dead) {
        return;
    }
    kill_fails_ = true;
    kill_reason_ = std::move(kill_reason);
    kill(c, std::move(reason), true);
}

Duration TaskRunner::kill_timeout(const RunnerContext& c) const {
    return c.settings.kill_timeout(*alloc_->job, *task_);
}

int TaskRunner::stop_signal() const {
    if (!task_->kill_signal.empty()) {
        return parse_signal(task_->kill_signal).value_or(kSigInt);
    }
    return has_images(task_->driver) ? kSignalOfImage : kSigInt;
}

void TaskRunner::stop_now(RunnerContext& c) {
    const Duration timeout = is_killed_at_once_ ? Duration{} : kill_timeout(c);
    model::TaskEvent event = events::killing(timeout, kill_reason_);
    if (std::exchange(is_killed_by_template_, false)) {
        event.details[model::kTemplateFailedDetail] = "true";
    }
    add_event(c, std::move(event));
    phase_ = Phase::Stopping;
    deadline_ = c.now.instant + timeout + kStopGrace;
    request_stop(c, is_killed_at_once_ ? kSigKill : stop_signal(), timeout);
}

void TaskRunner::request_stop(RunnerContext& c, int signal, Duration timeout) {
    if (!is_start_unconfirmed_ || is_unconfirmed_start_found_) {
        call(c, CallStop{signal, timeout});
    } else if (timeout.ns > 0) {
        // If the start got as far as a process, that has a right to its kill timeout.
        call(c, CallRecover{TaskHandle{id(), task_->driver, 0, {}}});
    } else {
        call(c, CallDestroy{});
    }
}

void TaskRunner::on_stop_done(RunnerContext& c, const Result<void>& result) {
    if (phase_ == Phase::Dead) {
        // The attempts end with the allocation's garbage collection at the latest.
        is_removal_unconfirmed_ =
            is_removal_unconfirmed_ && !result && result.error().code != ErrorCode::NotFound;
        deadline_ = is_removal_unconfirmed_ ? c.now.instant + kStopGrace : Instant::max();
    } else if (!result) {
        on_stop_failed(c, result.error());
    } else if (is_start_unconfirmed_ && !is_unconfirmed_start_found_) {
        is_start_unconfirmed_ = false;
        add_event(c, events::killed());
        die(c, kill_fails_);
    }
}

void TaskRunner::on_stop_failed(RunnerContext& c, const Error& error) {
    if (error.code == ErrorCode::NotFound) {
        // The driver knows of no such instance, so no exit will be reported.
        destroy_instance(c);
    } else if (!awaits_exit_confirmation_) {
        // The kill signal was not sent, so there is no reason to wait for its timeout.
        deadline_ = c.now.instant;
    }
}

void TaskRunner::force_stop(RunnerContext& c) {
    // Without data to protect, a broken container engine must not hold up the successor.
    if (!writes_lasting_data(*group_)) {
        destroy_instance(c);
        return;
    }
    if (!std::exchange(awaits_exit_confirmation_, true)) {
        add_event(
            c,
            events::said(
                "Waiting",
                fmt::format(
                    "Waiting for the {} driver to confirm that the task has exited, because it may "
                    "still write to its volume or sticky disk",
                    task_->driver
                )
            )
        );
    }
    deadline_ = c.now.instant + kStopGrace;
    request_stop(c, kSigKill, Duration{});
}

void TaskRunner::destroy_instance(RunnerContext& c) {
    call(c, CallDestroy{});
    handle_.reset();
    is_start_unconfirmed_ = false;
    is_removal_unconfirmed_ = true;
    model::TaskEvent event = events::killed();
    event.kill_error = "the task did not exit after its kill signal and was destroyed";
    event.details["kill_error"] = event.kill_error;
    add_event(c, std::move(event));
    die(c, kill_fails_);
}

void TaskRunner::end_instance(RunnerContext& c, RestartKind kind, bool skip_shutdown_delay) {
    restart_wanted_ = true;
    restart_kind_ = kind;
    is_restart_signal_due_ = true;
    const bool is_planned = kind == RestartKind::Wanted || kind == RestartKind::Anew;
    const Duration delay = is_planned && !skip_shutdown_delay ? task_->shutdown_delay : Duration{};
    deadline_ = c.now.instant + delay;
    if (delay.ns > 0) {
        add_event(c, events::shutdown_delay(delay));
    }
    // The allocation decides when a sidecar is signaled, because the main tasks still need it.
    if (!is_planned || !task_->lifecycle || !task_->lifecycle->sidecar) {
        continue_restart(c);
    }
}

void TaskRunner::continue_restart(RunnerContext& c) {
    // tick() clears a deadline that has passed.
    const bool is_delayed = deadline_ != Instant::max() && deadline_ > c.now.instant;
    if (is_ending_for_restart() && !is_delayed && std::exchange(is_restart_signal_due_, false)) {
        deadline_ = Instant::max();
        call(c, CallStop{stop_signal(), kill_timeout(c)});
    }
}

}  // namespace nl::client
