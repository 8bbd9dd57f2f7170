// Dispatches events to a task's hooks after setup, and implements TaskControl.
#include "client/hooks/task_hooks.h"
#include "client/lifecycle/signals.h"
#include "client/lifecycle/task_events.h"
#include "client/task/task_runner.h"
#include "model/allocation/event_cause.h"

#include <algorithm>
#include <ranges>
#include <utility>

namespace nl::client {

void TaskRunner::make_hooks(const TaskRecord* record) {
    const TaskRecord none;
    hooks_ = make_task_hooks({alloc_, *task_, record != nullptr ? *record : none, *this});
    next_hook_ = 0;
    awaited_ = nullptr;
}

void TaskRunner::stop_hooks(RunnerContext& c) {
    for (const auto& hook : std::views::reverse(hooks_)) {
        hook->stop(c);
    }
}

void TaskRunner::on_watch(RunnerContext& c, const protocol::WatchUpdate& update) {
    for (const auto& hook : hooks_) {
        if (hook->on_watch(c, update)) {
            return;
        }
    }
}

void TaskRunner::on_vault(RunnerContext& c, const VaultDone& done) {
    for (const auto& hook : hooks_) {
        if (hook->on_vault(c, done)) {
            return;
        }
    }
}

void TaskRunner::share_vault_token(RunnerContext& c, const std::string& token) {
    for (const auto& hook : hooks_) {
        hook->use_vault_token(c, token);
    }
}

HookEnv TaskRunner::hook_env() const {
    HookEnv env;
    for (const auto& hook : hooks_) {
        hook->add_env(env);
    }
    return env;
}

HeldFiles TaskRunner::held_files() const {
    HeldFiles held;
    for (const auto& hook : hooks_) {
        hook->add_held(held);
    }
    return held;
}

WallTime TaskRunner::waits_since() const {
    return dead() ? WallTime{} : std::max(tokens_changed_, held_files().since);
}

std::vector<std::string> TaskRunner::waiting_files() const {
    if (dead()) {
        return {};
    }
    std::vector<std::string> out = held_files().destinations;
    if (!tokens_changed_.is_zero()) {
        out.emplace_back("its token");
    }
    return out;
}

void TaskRunner::take_files(RunnerContext& c) {
    tokens_changed_ = {};
    changed_ = true;
    if (dead()) {
        return;
    }
    for (const auto& hook : hooks_) {
        hook->take_held(c);
    }
}

void TaskRunner::give_up(RunnerContext& c, const std::string& why) {
    if (kill_wanted_) {
        return;
    }
    if (phase_ == Phase::Setup) {
        model::TaskEvent event = events::killing({}, why);
        event.fails_task = true;
        event.details[model::kTemplateFailedDetail] = "true";
        add_event(c, std::move(event));
        die(c, true);
        return;
    }
    kill_fails_ = true;
    is_killed_by_template_ = true;
    kill_reason_ = why;
    kill(c, std::nullopt, true);
}

void TaskRunner::restart_because(RunnerContext& c, const std::string& why) {
    // All instances get a change at about the same time. If they waited for their shutdown delay,
    // the service would have no instance for that long. change_mode "rollout" takes turns instead.
    static_cast<void>(restart(c, why, RestartKind::Wanted, true));
}

void TaskRunner::signal_because(RunnerContext& c, const std::string& name, const std::string& why) {
    add_event(c, events::signaling(name, why));
    if (const auto number = parse_signal(name)) {
        send_signal(c, *number);
    }
}

void TaskRunner::token_changed(
    RunnerContext& c, const TokenChange& change, const std::string& why
) {
    // A task that is starting finds the new file, but its variables are already fixed.
    const bool starts_with_old_token = phase_ == Phase::Starting && change.is_in_environment;
    if (!accepts_changes() && !starts_with_old_token) {
        return;
    }
    if (change.restart && starts_with_old_token) {
        token_restart_reason_ = why;
    } else if (change.restart) {
        restart_because(c, why);
    } else if (change.in_turn) {
        tokens_changed_ = c.now.wall;
        changed_ = true;
    } else if (accepts_changes() && parse_signal(change.signal)) {
        signal_because(c, change.signal, why);
    }
}

void TaskRunner::run_script(RunnerContext& c, ScriptCall script) {
    script.id = id();
    script.driver = task_->driver;
    c.out.scripts.push_back(std::move(script));
}

void TaskRunner::on_script(RunnerContext& c, const ScriptDone& done) {
    if (done.id.attempt != attempt_ || phase_ != Phase::Running) {
        return;
    }
    if (done.result) {
        add_event(
            c,
            events::said(
                "Task hook message", "Template successfully ran the script: " + done.command
            )
        );
        return;
    }
    const std::string why = fmt::format(
        "Template failed to run script {}: {}", done.command, done.result.error().message
    );
    model::TaskEvent event = events::said("Task hook failed", why);
    event.details[model::kTemplateFailedDetail] = "true";
    if (done.fail_on_error) {
        kill_as_failed(c, std::move(event), why);
    } else {
        add_event(c, std::move(event));
    }
}

}  // namespace nl::client
