#pragma once
// Orders and renews the certificates of published names while this server leads (acme/orders.h).
// One loop decides; each request, look at a name and `dns_command` has a thread while it lasts.
// There is no thread before `operator publishing apply` or the first question.

#include "agent/consensus/consensus.h"
#include "agent/leader/keyring_host.h"
#include "api/outcome.h"

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

namespace nl::agent {

class CertificateHost {
public:
    struct Parts {
        Consensus& consensus;
        KeyringHost& keyring;
        /// A certificate ends soon.
        std::function<void(std::string)> notify;
    };
    using Done = std::function<void(api::ServerAnswered)>;

    explicit CertificateHost(Parts parts);
    CertificateHost(const CertificateHost&) = delete;
    CertificateHost& operator=(const CertificateHost&) = delete;
    ~CertificateHost();

    // Any thread.
    /// This server leads, and has this state.
    void lead(const state::Snapshot& snapshot);
    void retire();
    void applied(const ApplierHost::Batch& batch);
    void ask(const api::AskPublishing& call, Done done);
    void stop();

private:
    class Work;

    /// Null after stop().
    Work* started();

    Parts parts_;
    std::atomic<bool> leads_{false};
    /// Counts the beginnings and ends of terms, and states that were replaced as a whole.
    std::atomic<std::uint64_t> generation_{0};
    /// The applier's: the newest change of the tables that orders depend on.
    Index seen_;
    std::atomic<bool> has_work_{false};
    std::mutex mutex_;
    // Guarded by it.
    bool is_stopped_{false};
    std::unique_ptr<Work> work_;
};

}  // namespace nl::agent
