// Runs a task's prestart hooks in order.
#include "base/fault_injection.h"
#include "client/hooks/task_hooks.h"
#include "client/lifecycle/task_events.h"
#include "client/task/task_runner.h"
#include "model/allocation/event_cause.h"

#include <algorithm>
#include <utility>

namespace nl::client {

void TaskRunner::run_hooks(RunnerContext& c) {
    waits_for_network_ = !network_known_;
    if (waits_for_network_) {
        return;
    }
    const TaskPaths paths = host_paths(c.settings.alloc_root, alloc_->id, task_->name);
    TaskEnv env = make_env(c);
    awaited_ = nullptr;
    for (std::size_t i = next_hook_; i < hooks_.size() && !kill_wanted_; ++i) {
        if (!run_hook(c, *hooks_[i], paths, env)) {
            return;
        }
        if (!hooks_[i]->expires()) {
            next_hook_ = i + 1;
        }
        if (!files_.empty()) {
            return;
        }
    }
    if (kill_wanted_) {
        die(c, kill_fails_);
        return;
    }
    start(c);
}

bool TaskRunner::run_hook(RunnerContext& c, TaskHook& hook, const TaskPaths& paths, TaskEnv& env) {
    fault_point("task-hook", alloc_->job_id);
    const bool done =
        hook.once() && std::ranges::find(hooks_done_, hook.name()) != hooks_done_.end();
    if (done && !lost_secrets_) {
        return true;
    }
    std::vector<model::TaskEvent> reported;
    TaskHookContext context{
        c,
        *alloc_,
        *group_,
        *task_,
        c.node,
        c.settings,
        paths,
        env,
        spec_,
        reported,
        false,
        network_.get(),
        attempt_ > 0 && !is_start_unconfirmed_,
        attempt_ > 0 && is_start_unconfirmed_ ? attempt_ - 1 : attempt_
    };
    // Set this first, because the hook may resume or fail the setup synchronously.
    awaited_ = &hook;
    auto work = done ? hook.after_lost_secrets(context) : hook.prestart(context);
    for (model::TaskEvent& event : reported) {
        add_event(c, std::move(event));
    }
    if (work && context.wait) {
        return false;
    }
    awaited_ = nullptr;
    if (!work) {
        hook_failed(c, hook.name(), work.error());
        return false;
    }
    NL_ASSERT(work->empty() || !hook.expires());
    files_error_.clear();
    for (FileWork& item : *work) {
        const Ticket ticket = c.tickets.issue(alloc_->id);
        files_.emplace(ticket, HookWork{hook.name(), hook.once(), hook.work_failure()});
        c.out.files.push_back({ticket, std::move(item)});
    }
    return true;
}

void TaskRunner::fail_setup(RunnerContext& c, std::string why) {
    NL_ASSERT(awaited_ != nullptr);
    hook_failed(c, std::exchange(awaited_, nullptr)->name(), {HookFailure::Hook, std::move(why)});
}

bool TaskRunner::take_render_again() {
    return std::exchange(restart_again_, false) && restarts_.policy().render_templates;
}

void TaskRunner::note_lost_files(std::string_view made) {
    if (made.empty()) {
        return;
    }
    if (made == env::kMadeTaskDir) {
        hooks_done_.clear();
    }
    lost_secrets_ = !hooks_done_.empty();
    for (const auto& hook : hooks_) {
        hook->files_lost();
    }
}

void TaskRunner::on_files(RunnerContext& c, const env::FileDone& done) {
    if (done.ticket == directory_ticket_) {
        note_lost_files(done.data);
        return;
    }
    for (const auto& hook : hooks_) {
        if (hook->on_files(c, done)) {
            return;
        }
    }
    const auto at = files_.find(done.ticket);
    if (at == files_.end()) {
        return;
    }
    const HookWork work = at->second;
    files_.erase(at);
    if (work.hook == kTaskDirHook) {
        note_lost_files(done.data);
    }
    if (!done.result && files_error_.empty()) {
        files_error_ = done.result.error().message;
    }
    if (!files_.empty()) {
        return;
    }
    if (!files_error_.empty()) {
        hook_failed(c, work.hook, {work.failure, std::exchange(files_error_, {})});
        return;
    }
    if (work.once && std::ranges::find(hooks_done_, work.hook) == hooks_done_.end()) {
        hooks_done_.emplace_back(work.hook);
        changed_ = true;
    }
    run_hooks(c);
}

void TaskRunner::hook_failed(RunnerContext& c, std::string_view hook, const HookError& error) {
    const auto is_image = [](const auto& artifact) {
        return artifact.getter_source.starts_with("image::");
    };
    FailureCause cause = FailureCause::Unknown;
    if (hook == "secrets") {
        cause = FailureCause::Secret;
    } else if (hook == "template") {
        cause = FailureCause::Template;
    } else if (hook == "artifacts" && std::ranges::all_of(task_->artifacts, is_image)) {
        cause = FailureCause::StoredImage;
    }
    const auto add_failure = [&](model::TaskEvent event) {
        add_event(c, model::with_failure_cause(std::move(event), cause));
    };
    switch (error.kind) {
        case HookFailure::Validation:
            add_event(c, events::failed_validation(error.message));
            // The same configuration would fail validation again.
            add_event(c, events::not_restarting("Error was unrecoverable"));
            die(c, true);
            return;
        case HookFailure::Setup:
            add_failure(events::setup_failure(fmt::format("{}: {}", hook, error.message)));
            break;
        case HookFailure::Artifact:
            add_failure(events::artifact_failure(error.message));
            break;
        case HookFailure::Hook:
            add_failure(events::hook_failed(std::string(hook), error.message));
            break;
    }
    decide(c, restarts_.after_start_error(true, c.now.wall, c.rng));
}

}  // namespace nl::client
