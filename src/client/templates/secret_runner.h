#pragma once
// The `secret` blocks of one task: each names a variable (provider nomad), a secret of Vault
// (provider vault), or what a provider of the node's owner knows, whose items the task's
// configuration and environment then read as ${secret.NAME.KEY}. Asked for before each start,
// variables with the task's own rights; never stored.

#include "client/runner_context.h"
#include "client/vault/vault_reads.h"
#include "model/allocation/allocation.h"
#include "protocol/node_watches.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace nl::client {

class TaskEnv;

class SecretRunner {
public:
    SecretRunner(std::shared_ptr<const model::Allocation> alloc, const model::Task& task);

    /// Interpolates the `env` of plugins, apart from other secrets. No plugin runs before this.
    void expand_plugin_env(const TaskEnv& env);
    /// Asks for what is not known. `again`: for all of it, since the task starts anew.
    void begin(RunnerContext& c, bool again);
    /// What it may ask Vault with.
    void use_vault_token(RunnerContext& c, const std::string& token);
    /// True if the call was its own.
    bool on_vault(RunnerContext& c, const VaultDone& done);
    void tick(RunnerContext& c);
    Instant deadline() const { return vault_ ? vault_->deadline() : Instant::max(); }
    /// A sentence for the task's events, once for each cause.
    std::optional<std::string> take_message() { return std::exchange(message_, std::nullopt); }
    /// True if the watch was its own.
    bool on_watch(RunnerContext& c, const protocol::WatchUpdate& update);
    /// True if the call was its own.
    bool on_files(RunnerContext& c, const env::FileDone& done);
    void end(RunnerContext& c);
    /// As before the first begin(), but for the Vault token: answers under way are not its own.
    void forget(RunnerContext& c);

    bool ready() const;
    /// "" unless one of them cannot be had.
    const std::string& error() const { return error_; }
    /// "secret.NAME.KEY" to its value.
    const StringMap& values() const { return values_; }

private:
    struct Item {
        std::string name;
        std::string path;
        std::string namespace_;
        std::string provider;
        StringMap env;
        /// Of provider vault: "kv", "kv_v2", or "" if the job leaves it open.
        std::string engine;
        std::uint64_t watch{};
        std::optional<Ticket> asked;
        bool known{};
    };
    void ask_plugin(RunnerContext& c, Item& item);

    std::shared_ptr<const model::Allocation> alloc_;
    std::string task_;
    std::vector<Item> items_;
    bool is_env_expanded_{};
    StringMap values_;
    std::string error_;
    /// While it reads from Vault.
    std::unique_ptr<VaultReads> vault_;
    model::Vault vault_spec_;
    std::string vault_token_;
    std::string told_;
    std::optional<std::string> message_;

    void ask_vault(RunnerContext& c, Item& item);
    void follow_vault(RunnerContext& c);
};

}  // namespace nl::client
