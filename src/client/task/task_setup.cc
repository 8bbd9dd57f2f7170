// What happens before a task starts: its hooks, one after another, and what follows the servers for
// it (task_followers.cc) as soon as they are that far.
#include "client/task/task_events.h"
#include "client/task/task_runner.h"

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

/// Templates are rendered before the environment and the driver's configuration are put together.
constexpr std::string_view kTemplatesBefore = "driver_config";

/// Identities are there once the task's directory is, for everything after it.
constexpr std::string_view kIdentitiesBefore = "dispatch_payload";

}  // namespace

void TaskRunner::run_hooks(RunnerContext& c) {
    waits_for_network_ = !network_known_;
    if (waits_for_network_) {
        return;
    }
    const TaskPaths paths = host_paths(c.settings.alloc_root, alloc_->id, task_->name);
    TaskEnv env = make_env(c);
    waits_for_templates_ = false;
    waits_for_identities_ = false;
    waits_for_secrets_ = false;
    waits_for_vault_ = false;
    while (next_hook_ < hooks_.size()) {
        if (kill_wanted_) {
            die(c, kill_fails_);
            return;
        }
        const TaskHook& hook = *hooks_[next_hook_];
        const std::string name(hook.name());
        const bool done = hook.once() && std::ranges::find(hooks_done_, name) != hooks_done_.end();
        if (done && !lost_secrets_) {
            ++next_hook_;
            continue;
        }
        if (identities_ && name == kIdentitiesBefore) {
            identities_->begin(c);
            if (!identities_->ready()) {
                waits_for_identities_ = true;
                return;
            }
            env.add(identities_->env());
        }
        if (vault_ && name == kIdentitiesBefore) {
            vault_->begin(c);
            if (!vault_->ready()) {
                waits_for_vault_ = true;
                follow_vault(c);
                return;
            }
            env.add(vault_->env());
            follow_vault(c);
        }
        if (secrets_ && name == kIdentitiesBefore && !secrets_->ready()) {
            secrets_->begin(c, false);
            waits_for_secrets_ = true;
            follow_secrets(c);
            return;
        }
        if (templates_ && name == kTemplatesBefore) {
            const bool again = restart_again_ && restarts_.policy().render_templates;
            restart_again_ = false;
            templates_->begin(c, env.with_host(), again);
            if (!templates_->error().empty()) {
                template_failed(c);
                return;
            }
            if (!templates_->ready()) {
                waits_for_templates_ = true;
                return;
            }
            env.add(templates_->env());
        }
        std::vector<model::TaskEvent> said;
        TaskHookContext context{
            *alloc_,
            *group_,
            *task_,
            c.node,
            c.settings,
            paths,
            env,
            spec_,
            said,
            false,
            network_.get(),
            attempt_ > 0 && !starting_
        };
        auto work = done ? hook.after_lost_secrets(context) : hook.prestart(context);
        for (model::TaskEvent& event : said) {
            add_event(c, std::move(event));
        }
        if (!work) {
            hook_failed(c, hook.name(), work.error());
            return;
        }
        if (context.wait) {
            return;
        }
        ++next_hook_;
        files_error_.clear();
        for (FileWork& item : *work) {
            const Ticket ticket = c.tickets.issue(alloc_->id);
            files_.emplace(ticket, hook.name());
            c.out.files.push_back({ticket, std::move(item)});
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

void TaskRunner::note_lost_files(std::string_view made) {
    if (made.empty()) {
        return;
    }
    if (made == env::kMadeTaskDir) {
        hooks_done_.clear();
    }
    lost_secrets_ = !hooks_done_.empty();
    if (templates_) {
        templates_->write_again();
    }
    if (identities_) {
        identities_->write_again();
    }
    if (vault_) {
        vault_->write_again();
    }
}

void TaskRunner::on_files(RunnerContext& c, const env::FileDone& done) {
    if (done.ticket == directory_ticket_) {
        note_lost_files(done.data);
        return;
    }
    if (vault_ && vault_->on_files(done)) {
        follow_vault(c);
        return;
    }
    if (identities_ && identities_->on_files(done)) {
        follow_identities(c);
        return;
    }
    if (secrets_ && secrets_->on_files(done)) {
        follow_secrets(c);
        return;
    }
    if (templates_ && templates_->on_files(c, done)) {
        changed_ = true;
        follow_templates(c);
        return;
    }
    const auto at = files_.find(done.ticket);
    if (at == files_.end()) {
        return;
    }
    const std::string hook = at->second;
    files_.erase(at);
    if (hook == kTaskDirHook) {
        note_lost_files(done.data);
    }
    if (!done.result && files_error_.empty()) {
        files_error_ = done.result.error().message;
    }
    if (!files_.empty()) {
        return;
    }
    const TaskHook& ran = *hooks_[next_hook_ - 1];
    if (!files_error_.empty()) {
        hook_failed(c, hook, {ran.work_failure(), std::exchange(files_error_, {})});
        return;
    }
    if (ran.once() && std::ranges::find(hooks_done_, hook) == hooks_done_.end()) {
        hooks_done_.push_back(hook);
        changed_ = true;
    }
    run_hooks(c);
}

void TaskRunner::hook_failed(RunnerContext& c, std::string_view hook, const HookError& error) {
    switch (error.kind) {
        case HookFailure::Validation:
            add_event(c, events::failed_validation(error.message));
            // The same words would be refused again.
            add_event(c, events::not_restarting("Error was unrecoverable"));
            die(c, true);
            return;
        case HookFailure::Setup:
            add_event(c, events::setup_failure(fmt::format("{}: {}", hook, error.message)));
            break;
        case HookFailure::Artifact:
            add_event(c, events::artifact_failure(error.message));
            break;
        case HookFailure::Hook:
            add_event(c, events::hook_failed(std::string(hook), error.message));
            break;
    }
    decide(c, restarts_.after_start_error(true, c.now.wall, c.rng));
}

}  // namespace nl::client
