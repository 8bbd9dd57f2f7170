#pragma once
// What a request of the API finds when it arrives: the newest state with its keys, the other
// servers as this one sees them, and who leads. Owns what the agent shows of itself and the caches
// that requests share. No thread of its own; any thread.

#include "agent/consensus/consensus.h"
#include "agent/http/acl_cache.h"
#include "agent/http/answer_cache.h"
#include "agent/leader/keyring_host.h"
#include "api/context.h"

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>

namespace nl::agent {

class Contexts {
public:
    struct Parts {
        ServerId self;
        const Consensus& consensus;
        KeyringHost& keyring;
        /// As Autopilot::stable_since; asked only while consensus runs.
        std::function<std::shared_ptr<const std::map<ServerId, WallTime>>()> stable_since;
    };

    explicit Contexts(Parts parts) : parts_(std::move(parts)) {}

    api::Context make();
    /// Only as much as it takes to judge access in that state.
    api::Context for_access(const state::Snapshot& state) const;

    /// Null until the first is set.
    std::shared_ptr<const api::AgentView> agent_view() const;
    void set_agent_view(std::shared_ptr<const api::AgentView> view);
    void set_metrics(std::shared_ptr<const api::Metrics> metrics);
    /// What is set while the server runs stands above the configuration, in every view from now on.
    void set_schedulers(const api::SetSchedulers& wanted);

    void set_draining() { draining_ = true; }
    bool is_draining() const { return draining_; }

private:
    struct SeenPeers;
    std::shared_ptr<const SeenPeers> see_peers(std::shared_ptr<const server::ReplicaStatus> status);
    /// With the lock.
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
};

}  // namespace nl::agent
