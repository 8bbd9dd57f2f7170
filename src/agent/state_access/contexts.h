#pragma once
// Builds the context of each API request: the latest state, its keys, the peers and the leader. It
// owns the agent view and the shared caches. Thread-safe.

#include "agent/consensus/consensus.h"
#include "agent/http/acl_cache.h"
#include "agent/http/answer_cache.h"
#include "agent/keyring/keyring_host.h"
#include "api/context.h"
#include "server/verdicts/condition.h"

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

namespace nl::agent {

class Contexts {
public:
    struct Parts {
        ServerId self;
        const Consensus& consensus;
        KeyringHost& keyring;
        /// Returns the time since which each server has been healthy (Autopilot::stable_since).
        /// Called only while consensus is running.
        std::function<std::shared_ptr<const std::map<ServerId, WallTime>>()> stable_since;
    };

    explicit Contexts(Parts parts) : parts_(std::move(parts)) {}

    api::Context make();
    /// Returns a minimal context for ACL checks against `state`.
    api::Context for_access(const state::Snapshot& state) const;

    /// Returns the API's view of the agent, or null until one is set.
    std::shared_ptr<const api::AgentView> agent_view() const;
    void set_agent_view(std::shared_ptr<const api::AgentView> view);
    void set_metrics(std::shared_ptr<const api::Metrics> metrics);
    /// Overrides the configured scheduler settings in all future views.
    void set_schedulers(const api::SetSchedulers& wanted);
    /// Sets the servers that did not respond to this one while it had no leader.
    void set_unreachable(std::vector<ServerId> servers);
    /// Replaces the conditions that the part `source` of this server has reported.
    void report(const std::string& source, std::vector<server::Condition> conditions);

    void set_draining() { draining_ = true; }
    bool is_draining() const { return draining_; }

private:
    struct SeenPeers;
    std::shared_ptr<const SeenPeers> see_peers(std::shared_ptr<const server::ReplicaStatus> status);
    /// Publishes a view. Requires the mutex.
    void show(std::shared_ptr<const api::AgentView> view);

    Parts parts_;
    const std::shared_ptr<AclCache> acl_cache_ = std::make_shared<AclCache>();
    const std::shared_ptr<AnswerCache> answers_ = std::make_shared<AnswerCache>();
    std::atomic<bool> draining_{false};

    mutable std::mutex mutex_;
    std::shared_ptr<const api::AgentView> view_;
    std::optional<api::SetSchedulers> schedulers_set_;
    std::shared_ptr<const api::Metrics> metrics_;
    std::shared_ptr<const SeenPeers> seen_;
    std::vector<ServerId> unreachable_;
    std::map<std::string, std::vector<server::Condition>> reports_;
    /// All of `reports_` in one list.
    std::shared_ptr<const std::vector<server::Condition>> reported_;
};

}  // namespace nl::agent
