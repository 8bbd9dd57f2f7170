#pragma once
// The event stream's memory: each applied batch goes to all subscribers, and the last ones are kept
// for those that come back. Any thread.

#include "agent/consensus/applier_host.h"
#include "agent/http/api_backend.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>

namespace nl::agent {

class EventHistory {
public:
    /// `kept`: changes that subscribers may resume from. Outlives its subscriptions.
    explicit EventHistory(std::size_t kept) : kept_(kept) {}

    void publish(const ApplierHost::Batch& batch);
    /// Gives what is kept since `from`, then everything that comes.
    std::shared_ptr<Running> subscribe(Index from, SourceHandlers handlers);
    /// Ends every subscription in the proper way: their clients see an end, not a cut.
    void end();

private:
    class Subscription;
    void forget_old();

    const std::size_t kept_;
    std::mutex mutex_;
    std::deque<api::EffectsItem> items_;
    /// What the newest of them led to.
    state::Snapshot newest_;
    /// How many of them, the newest, have their state, and the changes of these.
    std::size_t with_state_{0};
    std::size_t changes_with_state_{0};
    /// In all of them.
    std::size_t changes_{0};
    std::map<std::uint64_t, std::shared_ptr<Subscription>> subscribers_;
    std::uint64_t next_subscriber_{1};
};

}  // namespace nl::agent
