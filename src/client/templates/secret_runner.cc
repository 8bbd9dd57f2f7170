#include "client/templates/secret_runner.h"

#include "base/codec.h"
#include "client/environment/task_env.h"

#include <algorithm>
#include <utility>

namespace nl::client {

SecretRunner::SecretRunner(std::shared_ptr<const model::Allocation> alloc, const model::Task& task)
    : alloc_(std::move(alloc)), task_(task.name) {
    for (const model::Secret& secret : task.secrets) {
        Item item{secret.name, secret.path, alloc_->namespace_, secret.provider, secret.env, ""};
        if (const auto at = secret.config.find("engine"); at != secret.config.end()) {
            item.engine = at->second.as_string() != nullptr ? *at->second.as_string() : "";
        }
        if (const auto at = secret.config.find("namespace"); at != secret.config.end()) {
            if (const std::string* given = at->second.as_string(); given != nullptr) {
                item.namespace_ = *given;
            }
        }
        items_.push_back(std::move(item));
    }
    if (task.vault) {
        vault_spec_ = *task.vault;
    }
}

void SecretRunner::expand_plugin_env(const TaskEnv& env) {
    if (std::exchange(is_env_expanded_, true)) {
        return;
    }
    for (Item& item : items_) {
        for (auto& [name, value] : item.env) {
            value = env.expand(value);
        }
    }
}

void SecretRunner::ask_plugin(RunnerContext& c, Item& item) {
    // As in Nomad, it may use the secrets of the built-in providers, and of earlier plugins.
    const bool uses_secrets = std::ranges::any_of(item.env, [](const auto& entry) {
        return entry.second.contains("${secret.");
    });
    const bool waits = uses_secrets && std::ranges::any_of(items_, [&](const Item& other) {
                           return !other.known && (&other < &item || other.provider == "nomad" ||
                                                   other.provider == "vault");
                       });
    if (waits || !is_env_expanded_) {
        return;
    }
    const Lookup secret = [this](std::string_view name) -> std::optional<std::string> {
        const auto found = values_.find(name);
        return found == values_.end() ? std::nullopt : std::optional(found->second);
    };
    StringMap variables = item.env;
    for (auto& [name, value] : variables) {
        value = interpolate(std::string_view(value), secret, Unknown::Keep).value_or(value);
    }
    variables["NOMAD_JOB_ID"] = alloc_->job_id;
    variables["NOMAD_NAMESPACE"] = alloc_->namespace_;
    item.asked = c.tickets.issue(alloc_->id);
    c.out.files.push_back(
        {*item.asked, env::FetchSecret{alloc_->id, task_, item.provider, item.path, variables}}
    );
}

void SecretRunner::begin(RunnerContext& c, bool again) {
    for (Item& item : items_) {
        item.known = item.known && !again;
        if (item.known || item.watch != 0 || item.asked || !error_.empty()) {
            continue;
        }
        if (item.provider == "vault") {
            ask_vault(c, item);
            continue;
        }
        if (item.provider != "nomad") {
            continue;
        }
        protocol::WatchRequest request;
        request.kind = protocol::WatchKind::Variable;
        request.namespace_ = item.namespace_;
        request.name = item.path;
        request.alloc_id = alloc_->id;
        request.task = task_;
        item.watch = c.watches.open(std::move(request));
    }
    for (Item& item : items_) {
        const bool is_plugin = item.provider != "nomad" && item.provider != "vault";
        if (is_plugin && !item.known && !item.asked && error_.empty()) {
            ask_plugin(c, item);
        }
    }
}

bool SecretRunner::on_watch(RunnerContext& c, const protocol::WatchUpdate& update) {
    const auto at = std::ranges::find(items_, update.watch, &Item::watch);
    if (at == items_.end()) {
        return false;
    }
    // A running task keeps what it was started with.
    c.watches.close(std::exchange(at->watch, 0));
    const auto answer = decode<protocol::VariableAnswer>(update.data);
    if (update.error != 0 || !answer || !answer->found) {
        const std::string why = update.error != 0 ? update.message : "the variable does not exist";
        error_ = fmt::format("secret \"{}\": {}: {}", at->name, at->path, why);
        return true;
    }
    at->known = true;
    for (const auto& [key, value] : answer->variable.items) {
        values_.insert_or_assign(fmt::format("secret.{}.{}", at->name, key), value);
    }
    begin(c, false);
    return true;
}

bool SecretRunner::on_files(RunnerContext& c, const env::FileDone& done) {
    const auto at = std::ranges::find(items_, std::optional(done.ticket), &Item::asked);
    if (at == items_.end()) {
        return false;
    }
    at->asked.reset();
    const auto answer =
        done.result ? decode<env::SecretItems>(done.data) : std::unexpected(done.result.error());
    if (!answer) {
        error_ = fmt::format("secret \"{}\": {}", at->name, answer.error().message);
        return true;
    }
    at->known = true;
    for (const auto& [key, value] : answer->items) {
        values_.insert_or_assign(fmt::format("secret.{}.{}", at->name, key), value);
    }
    begin(c, false);
    return true;
}

void SecretRunner::ask_vault(RunnerContext& c, Item& item) {
    if (!vault_) {
        vault_ = std::make_unique<VaultReads>(alloc_, task_, vault_spec_);
        vault_->use_token(c, vault_token_);
    }
    const VaultReads::Item& found = *vault_->secret(c, item.path, {}).second;
    if (!found.known) {
        if (const std::string why =
                fmt::format("secret \"{}\": {}: {}", item.name, item.path, found.error);
            !found.error.empty() && told_ != why) {
            told_ = why;
            message_ = why;
        }
        return;
    }
    expr::Dyn data = dyn_field(found.value, "Data");
    // Version 2 of the KV store wraps what was written. A job that does not say which it is means
    // what was written.
    const bool wrapped =
        dyn_field(data, "data").as_object() != nullptr && !dyn_field(data, "metadata").is_nil();
    if (item.engine == "kv_v2" || (item.engine.empty() && wrapped)) {
        data = dyn_field(data, "data");
    }
    if (const expr::DynObject* fields = data.as_object()) {
        for (const auto& [key, value] : fields->fields) {
            values_.insert_or_assign(fmt::format("secret.{}.{}", item.name, key), value.text());
        }
    }
    item.known = true;
}

void SecretRunner::follow_vault(RunnerContext& c) {
    if (!vault_->error().empty()) {
        error_ = "secret: " + vault_->error();
    } else {
        begin(c, false);
    }
    if (ready() || !error_.empty()) {
        // A running task keeps what it was started with.
        vault_.reset();
    }
}

void SecretRunner::use_vault_token(RunnerContext& c, const std::string& token) {
    vault_token_ = token;
    if (vault_) {
        vault_->use_token(c, token);
    }
}

bool SecretRunner::on_vault(RunnerContext& c, const VaultDone& done) {
    if (!vault_ || !vault_->on_vault(c, done)) {
        return false;
    }
    follow_vault(c);
    return true;
}

void SecretRunner::tick(RunnerContext& c) {
    if (vault_) {
        vault_->tick(c);
    }
}

void SecretRunner::end(RunnerContext& c) {
    vault_.reset();
    for (Item& item : items_) {
        if (item.watch != 0) {
            c.watches.close(std::exchange(item.watch, 0));
        }
        // A late answer must not ask for the others again.
        item.asked.reset();
    }
    values_.clear();
}

void SecretRunner::forget(RunnerContext& c) {
    end(c);
    for (Item& item : items_) {
        item.known = false;
    }
    error_.clear();
    told_.clear();
    message_.reset();
}

bool SecretRunner::ready() const {
    return std::ranges::all_of(items_, &Item::known);
}

}  // namespace nl::client
