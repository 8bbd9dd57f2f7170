// What follows the servers for a task while it is set up and runs: secrets, identities, templates;
// and what their changes do to it.
#include "client/task/signals.h"
#include "client/task/task_events.h"
#include "client/task/task_runner.h"

#include <utility>

namespace nl::client {

void TaskRunner::make_followers(const TaskRecord* record) {
    if (!task_->templates.empty()) {
        std::map<std::string, std::uint64_t> known;
        if (record != nullptr) {
            known.insert(record->template_checks.begin(), record->template_checks.end());
        }
        templates_ = std::make_unique<TemplateRunner>(alloc_, *task_, std::move(known));
    }
    if (!task_->secrets.empty()) {
        secrets_ = std::make_unique<SecretRunner>(alloc_, *task_);
    }
    if (task_->vault) {
        vault_ = std::make_unique<VaultToken>(
            alloc_, *task_, record != nullptr ? record->vault : VaultTokenRecord{}
        );
    }
    if (IdentityRunner::wanted(*task_)) {
        identities_ = std::make_unique<IdentityRunner>(
            alloc_, *task_, record != nullptr ? record->identity_ends : Map<std::int64_t>{}
        );
    }
}

void TaskRunner::on_vault(RunnerContext& c, const VaultDone& done) {
    if (vault_ && vault_->on_vault(c, done)) {
        follow_vault(c);
    } else if (secrets_ && secrets_->on_vault(c, done)) {
        follow_secrets(c);
    } else if (templates_ && templates_->on_vault(c, done)) {
        follow_templates(c);
    }
}

void TaskRunner::follow_vault(RunnerContext& c) {
    changed_ = vault_->take_changed() || changed_;
    if (phase_ == Phase::Dead) {
        return;
    }
    if (auto message = vault_->take_message()) {
        add_event(c, events::said("Vault", std::move(*message)));
    }
    if (secrets_) {
        secrets_->use_vault_token(c, vault_->token());
    }
    if (templates_) {
        templates_->use_vault_token(c, vault_->token());
    }
    const auto change = vault_->take_change();
    if (change && phase_ == Phase::Running && !kill_wanted_) {
        const std::string why = "Vault: new Vault token acquired";
        if (change->restart) {
            static_cast<void>(restart(c, why));
        } else if (change->in_turn) {
            tokens_changed_ = c.now.wall;
            changed_ = true;
        } else if (const auto number = parse_signal(change->signal)) {
            add_event(c, events::signaling(change->signal, why));
            call(c, CallSignal{*number});
        }
    }
    if (phase_ != Phase::Setup || !waits_for_vault_) {
        return;
    }
    if (!vault_->error().empty()) {
        waits_for_vault_ = false;
        hook_failed(c, "vault", {HookFailure::Hook, vault_->error()});
    } else if (vault_->ready()) {
        run_hooks(c);
    }
}

void TaskRunner::follow_secrets(RunnerContext& c) {
    if (auto message = secrets_->take_message()) {
        add_event(c, events::said("Secrets", std::move(*message)));
    }
    if (phase_ != Phase::Setup || !waits_for_secrets_) {
        return;
    }
    if (!secrets_->error().empty()) {
        waits_for_secrets_ = false;
        const std::string why = secrets_->error();
        // Another try asks again: the variable may have been written meanwhile.
        secrets_ = std::make_unique<SecretRunner>(alloc_, *task_);
        if (vault_) {
            secrets_->use_vault_token(c, vault_->token());
        }
        hook_failed(c, "secrets", {HookFailure::Hook, why});
    } else if (secrets_->ready()) {
        run_hooks(c);
    }
}

void TaskRunner::follow_identities(RunnerContext& c) {
    if (!identities_ || phase_ == Phase::Dead) {
        return;
    }
    if (phase_ == Phase::Setup && waits_for_identities_) {
        if (!identities_->error().empty()) {
            waits_for_identities_ = false;
            hook_failed(c, "identity", {HookFailure::Hook, identities_->error()});
        } else if (identities_->ready()) {
            run_hooks(c);
        }
    }
    for (const IdentityRunner::Change& change : identities_->take_changes()) {
        if (phase_ != Phase::Running || kill_wanted_) {
            continue;
        }
        const std::string why =
            fmt::format("Identity[{}]: new Identity token acquired", change.name);
        if (change.restart) {
            static_cast<void>(restart(c, why));
        } else if (change.in_turn) {
            tokens_changed_ = c.now.wall;
            changed_ = true;
        } else if (const auto number = parse_signal(change.signal)) {
            add_event(c, events::signaling(change.signal, why));
            call(c, CallSignal{*number});
        }
    }
}

void TaskRunner::template_failed(RunnerContext& c) {
    const std::string why = "Template failed: " + templates_->error();
    if (phase_ == Phase::Setup) {
        model::TaskEvent event = events::killing({}, why);
        event.fails_task = true;
        add_event(c, std::move(event));
        die(c, true);
        return;
    }
    kill_fails_ = true;
    kill_reason_ = why;
    kill(c, std::nullopt, true);
}

void TaskRunner::apply_change(RunnerContext& c, const TemplateRunner::Change& change) {
    if (phase_ != Phase::Running || kill_wanted_) {
        // It is being started or ended: the files are there for the next one.
        return;
    }
    if (change.restart) {
        static_cast<void>(restart(c, "Template with change_mode restart re-rendered"));
        return;
    }
    for (const std::string& name : change.signals) {
        const auto number = parse_signal(name);
        add_event(c, events::signaling(name, "Template re-rendered"));
        if (number) {
            call(c, CallSignal{*number});
        }
    }
    run_scripts(c, change.scripts);
}

WallTime TaskRunner::waits_since() const {
    if (phase_ == Phase::Dead) {
        return {};
    }
    return templates_ ? std::max(tokens_changed_, templates_->held_since()) : tokens_changed_;
}

std::vector<std::string> TaskRunner::waiting_files() const {
    std::vector<std::string> out;
    if (templates_ && phase_ != Phase::Dead) {
        out = templates_->held_files();
    }
    if (!tokens_changed_.is_zero() && phase_ != Phase::Dead) {
        out.emplace_back("its token");
    }
    return out;
}

void TaskRunner::take_files(RunnerContext& c) {
    tokens_changed_ = {};
    changed_ = true;
    if (templates_ && phase_ != Phase::Dead) {
        templates_->take_held(c);
        follow_templates(c);
    }
}

void TaskRunner::run_scripts(RunnerContext& c, const std::vector<TemplateRunner::Script>& scripts)
    const {
    for (const TemplateRunner::Script& script : scripts) {
        c.out.scripts.push_back(
            {id(), task_->driver, script.command, script.args, script.timeout, script.fail_on_error}
        );
    }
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
    if (done.fail_on_error) {
        kill_as_failed(c, events::said("Task hook failed", why), why);
    } else {
        add_event(c, events::said("Task hook failed", why));
    }
}

void TaskRunner::follow_templates(RunnerContext& c) {
    if (!templates_ || phase_ == Phase::Dead) {
        return;
    }
    if (auto message = templates_->take_message()) {
        add_event(c, events::said("Template", std::move(*message)));
    }
    if (!templates_->error().empty()) {
        if (!kill_wanted_) {
            template_failed(c);
        }
        return;
    }
    if (const auto change = templates_->take_change(c.now.instant)) {
        apply_change(c, *change);
    }
    if (phase_ == Phase::Setup && waits_for_templates_ && templates_->ready()) {
        run_hooks(c);
    }
}

}  // namespace nl::client
