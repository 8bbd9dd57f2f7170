// Renders a task's templates before it starts, and applies their change_mode while it runs.

#include "client/hooks/task_hooks.h"
#include "client/lifecycle/task_events.h"
#include "client/templates/template_runner.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace nl::client {
namespace {

class TemplatesHook final : public TaskHook {
public:
    explicit TemplatesHook(const HookInputs& in)
        : task_(&in.control),
          templates_(
              in.alloc,
              in.task,
              {in.record.template_checks.begin(), in.record.template_checks.end()}
          ) {}

    std::string_view name() const override { return "template"; }

    HookResult prestart(TaskHookContext& c) override {
        templates_.begin(c.runner, c.env.with_host(), task_->take_render_again());
        c.wait = give_up_if_failed(c.runner) || !templates_.ready();
        if (!c.wait) {
            c.env.add(templates_.env());
            start_env_ = templates_.env();
            missed_restart_.reset();
        }
        return {};
    }

    void starting() override { templates_.hold_changes(); }
    void started(RunnerContext& c) override { run_scripts(c, templates_.take_first_scripts()); }
    void recovered(RunnerContext& c) override {
        templates_.hold_changes();
        templates_.begin(c, task_->make_env(c).with_host(), false);
    }
    void files_lost() override { templates_.write_again(); }
    void stop(RunnerContext& c) override { templates_.end(c); }

    bool on_files(RunnerContext& c, const env::FileDone& done) override {
        if (!templates_.on_files(c, done)) {
            return false;
        }
        task_->mark_changed();
        follow(c);
        return true;
    }
    bool on_watch(RunnerContext& c, const protocol::WatchUpdate& update) override {
        templates_.on_watch(c, update);
        follow(c);
        task_->mark_changed();
        // The template runner does not report whether it owned the watch.
        return false;
    }
    bool on_vault(RunnerContext& c, const VaultDone& done) override {
        if (!templates_.on_vault(c, done)) {
            return false;
        }
        follow(c);
        return true;
    }
    void use_vault_token(RunnerContext& c, const std::string& token) override {
        templates_.use_vault_token(c, token);
    }
    void tick(RunnerContext& c) override {
        if (!task_->dead()) {
            templates_.tick(c);
            follow(c);
        }
    }
    Instant deadline() const override {
        if (is_restart_overdue()) {
            return *missed_restart_;
        }
        return task_->dead() ? Instant::max() : templates_.deadline();
    }

    void save(TaskRecord& record) const override {
        for (const auto& [destination, check] : templates_.checks()) {
            record.template_checks.emplace(destination, check);
        }
    }
    void add_env(HookEnv& env) const override { env.rendered = &templates_.env(); }
    void add_held(HeldFiles& held) const override {
        held.since = std::max(held.since, templates_.held_since());
        std::ranges::move(templates_.held_files(), std::back_inserter(held.destinations));
        held.rest_written = held.rest_written && templates_.ready();
    }
    void take_held(RunnerContext& c) override {
        templates_.take_held(c);
        follow(c);
    }

private:
    static constexpr const char* kRestartReason = "Template with change_mode restart re-rendered";

    bool is_restart_overdue() const { return missed_restart_ && task_->accepts_changes(); }

    bool give_up_if_failed(RunnerContext& c) {
        if (templates_.error().empty()) {
            return false;
        }
        task_->give_up(c, "Template failed: " + templates_.error());
        return true;
    }

    /// Called after any event that may have changed the templates.
    void follow(RunnerContext& c) {
        if (task_->dead()) {
            return;
        }
        if (auto message = templates_.take_message()) {
            task_->say(c, events::said("Template", std::move(*message)));
        }
        if (give_up_if_failed(c)) {
            return;
        }
        if (const auto change = templates_.take_change(c.now.instant);
            change && task_->accepts_changes()) {
            apply(c, *change);
        } else if (change && change->restart) {
            // A task that is starting finds the new files, but its variables are already fixed.
            const bool is_stale = start_env_ && *start_env_ != templates_.env();
            missed_restart_ = is_stale ? std::optional(c.now.instant) : std::nullopt;
        }
        if (is_restart_overdue()) {
            missed_restart_.reset();
            task_->restart_because(c, kRestartReason);
        }
        if (task_->awaits(*this) && templates_.ready()) {
            task_->resume_setup(c);
        }
    }

    void apply(RunnerContext& c, const TemplateRunner::Change& change) {
        if (change.restart) {
            task_->restart_because(c, kRestartReason);
            return;
        }
        for (const std::string& signal : change.signals) {
            task_->signal_because(c, signal, "Template re-rendered");
        }
        run_scripts(c, change.scripts);
    }

    void run_scripts(RunnerContext& c, const std::vector<TemplateRunner::Script>& scripts) {
        for (const TemplateRunner::Script& script : scripts) {
            task_->run_script(
                c,
                {.command = script.command,
                 .args = script.args,
                 .timeout = script.timeout,
                 .fail_on_error = script.fail_on_error}
            );
        }
    }

    TaskControl* task_;
    TemplateRunner templates_;
    /// The variables that the latest start got.
    std::optional<StringMap> start_env_;
    std::optional<Instant> missed_restart_;
};

}  // namespace

std::unique_ptr<TaskHook> make_templates_hook(const HookInputs& inputs) {
    return !inputs.task.templates.empty() ? std::make_unique<TemplatesHook>(inputs) : nullptr;
}

}  // namespace nl::client
