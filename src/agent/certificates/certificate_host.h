#pragma once
// Orders and renews certificates for published names on the leader (acme/orders.h). The logic runs
// on one loop, and each request, name check and `dns_command` gets a temporary thread. No thread
// starts before `operator publishing apply` or the first query.

#include "agent/consensus/consensus.h"
#include "agent/keyring/keyring_host.h"
#include "api/outcome.h"
#include "server/verdicts/condition.h"

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace nl::agent {

class CertificateHost {
public:
    struct Parts {
        Consensus& consensus;
        KeyringHost& keyring;
        /// Receives the certificates that should have been renewed, whenever they are checked.
        std::function<void(std::vector<server::Condition>)> report;
    };
    using Done = std::function<void(api::ServerAnswered)>;

    explicit CertificateHost(Parts parts);
    CertificateHost(const CertificateHost&) = delete;
    CertificateHost& operator=(const CertificateHost&) = delete;
    ~CertificateHost();

    // The following methods are thread-safe.
    /// Called with the current state when this server becomes the leader.
    void lead(const state::Snapshot& snapshot);
    void retire();
    void applied(const ApplierHost::Batch& batch);
    void ask(const api::AskPublishing& call, Done done);
    void stop();

private:
    class Work;

    /// Returns the worker, creating it on first use. Returns null after stop().
    Work* started();

    Parts parts_;
    std::atomic<bool> leads_{false};
    /// Incremented on each leadership change and state restore.
    std::atomic<std::uint64_t> generation_{0};
    /// The latest index of the tables that orders depend on. Accessed only by the applier.
    Index seen_;
    std::atomic<bool> has_work_{false};
    std::mutex mutex_;
    // Guarded by `mutex_`.
    bool is_stopped_{false};
    std::unique_ptr<Work> work_;
};

}  // namespace nl::agent
