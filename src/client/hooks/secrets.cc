// Fetches the task's `secret` blocks before each start.

#include "client/hooks/task_hooks.h"
#include "client/lifecycle/task_events.h"
#include "client/templates/secret_runner.h"

#include <utility>

namespace nl::client {
namespace {

class SecretsHook final : public TaskHook {
public:
    explicit SecretsHook(const HookInputs& in) : task_(&in.control), secrets_(in.alloc, in.task) {}

    std::string_view name() const override { return "secrets"; }

    HookResult prestart(TaskHookContext& c) override {
        secrets_.expand_plugin_env(c.env);
        // Wait even if they arrive immediately, so that the environment is rebuilt with them.
        c.wait = !secrets_.ready();
        if (c.wait) {
            secrets_.begin(c.runner, false);
            follow(c.runner);
        }
        return {};
    }

    void setup_again(RunnerContext& c) override { secrets_.begin(c, true); }
    void stop(RunnerContext& c) override { secrets_.end(c); }

    bool on_files(RunnerContext& c, const env::FileDone& done) override {
        return follow_if(c, secrets_.on_files(c, done));
    }
    bool on_watch(RunnerContext& c, const protocol::WatchUpdate& update) override {
        return follow_if(c, secrets_.on_watch(c, update));
    }
    bool on_vault(RunnerContext& c, const VaultDone& done) override {
        return follow_if(c, secrets_.on_vault(c, done));
    }
    void use_vault_token(RunnerContext& c, const std::string& token) override {
        secrets_.use_vault_token(c, token);
    }
    void tick(RunnerContext& c) override {
        if (!task_->dead()) {
            secrets_.tick(c);
        }
    }
    Instant deadline() const override {
        return task_->dead() ? Instant::max() : secrets_.deadline();
    }

    void add_env(HookEnv& env) const override { env.secrets = &secrets_.values(); }

private:
    bool follow_if(RunnerContext& c, bool own) {
        if (own) {
            follow(c);
        }
        return own;
    }

    void follow(RunnerContext& c) {
        if (auto message = secrets_.take_message()) {
            task_->say(c, events::said("Secrets", std::move(*message)));
        }
        if (!task_->awaits(*this)) {
            return;
        }
        if (!secrets_.error().empty()) {
            std::string why = secrets_.error();
            // Fetch again on the next attempt, because the variable may exist by then.
            secrets_.forget(c);
            task_->fail_setup(c, std::move(why));
        } else if (secrets_.ready()) {
            task_->resume_setup(c);
        }
    }

    TaskControl* task_;
    SecretRunner secrets_;
};

}  // namespace

std::unique_ptr<TaskHook> make_secrets_hook(const HookInputs& inputs) {
    return !inputs.task.secrets.empty() ? std::make_unique<SecretsHook>(inputs) : nullptr;
}

}  // namespace nl::client
