#pragma once
// Keeps an agent in step with the cluster settings (docs/adr/0190-cluster-settings.md). The
// settings are cached in the data directory, so they apply even if no server is reachable at
// startup. When they change, the agent is signaled to restart in place.

#include "agent/config/config.h"
#include "agent/http/api_pump.h"
#include "agent/node/client_host.h"

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

namespace nl::agent {

class SettingsSync : public std::enable_shared_from_this<SettingsSync> {
public:
    /// `local` is the agent's own configuration, which takes precedence.
    /// The agent does not restart while `check_files` fails, because it would not come back.
    SettingsSync(Config local, std::function<Result<void>()> check_files);

    /// Calls `start_agent` with the combined configuration. If it fails with settings that have
    /// never worked, it is called again with the previous ones, so a mistake cannot stop every
    /// agent.
    Result<void> start(const std::function<Result<void>(Config)>& start_agent);

    /// Checks for new settings, and raises SIGHUP when it is time to restart. Call it regularly on
    /// one thread. `node` is null for an agent that is only a server.
    void poll(ApiPump& pump, const ClientHost* node);
    /// Returns true while start() tries settings that have never worked.
    bool is_trying() const { return is_trying_; }
    bool needs_restart() const { return needs_restart_; }

private:
    Result<Config> combined(const ValueMap& sections) const;
    Result<void> save(const ValueMap& wanted) const;
    void read_from_state(const api::Context& context);
    void request_from_servers(ApiPump& pump, const ClientHost& node);
    void receive(const api::Response& response);

    const Config local_;
    const std::function<Result<void>()> check_files_;
    const bool is_server_;
    const bool is_node_;
    /// Empty for an agent without a data directory, which ignores cluster settings.
    const std::string directory_;
    /// The settings that were current at startup, and the last ones with which the agent started.
    ValueMap wanted_;
    ValueMap working_;
    bool is_trying_{false};
    std::atomic<bool> is_started_{false};
    std::atomic<bool> needs_restart_{false};
    std::optional<Instant> restart_at_;
    /// A server replays older settings until it has applied its log up to this index.
    Index replay_until_{UINT64_MAX};
    bool has_token_file_ = false;

    /// Guards the members below, which responses update on other threads.
    std::mutex mutex_;
    std::optional<ValueMap> latest_;
    std::string query_index_ = "0";
    /// Instant::max() while a request is in flight.
    Instant next_request_{};
};

}  // namespace nl::agent
