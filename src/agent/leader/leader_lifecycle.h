#pragma once
// Starts and stops the leader-only components: the leader services, notifications and the
// autoscaler. Role changes arrive on the replica's loop, batches on the applier's loop, and terms
// start on the leader's loop.

#include "agent/autoscaling/autoscaler_host.h"
#include "agent/certificates/certificate_host.h"
#include "agent/consensus/consensus.h"
#include "agent/keyring/keyring_manager.h"
#include "agent/leader/leader_services.h"
#include "agent/membership/local_member.h"
#include "agent/membership/membership_manager.h"
#include "agent/notifications/notification_host.h"
#include "agent/regions/region_links.h"
#include "agent/scheduling/scheduler_service.h"
#include "agent/state_access/contexts.h"

#include <memory>
#include <string>
#include <vector>

namespace nl::agent {

class LeaderLifecycle {
public:
    struct Parts {
        const ServerOptions& options;
        const LocalMember& own;
        io::EventLoop& loop;
        KeyringHost& keyring;
        Consensus& consensus;
        Contexts& contexts;
        SchedulerService& scheduling;
        KeyringManager& keyring_manager;
        RegionLinks& regions;
        MembershipManager& members;
    };

    explicit LeaderLifecycle(Parts parts) : parts_(parts) {}

    /// Creates the leader-only components. Call between Consensus::open and Consensus::start.
    /// `backend` must remain valid until stop().
    void open(ApiBackend& backend);
    /// Stops the threads that this object owns.
    void stop();
    /// Releases node connections. Call after the leader's loop has stopped.
    void drop_sessions();

    // Callbacks for Consensus::Listeners.
    void change_role(const raft::RoleChange& role);
    void applied(const std::shared_ptr<const ApplierHost::Batch>& batch);

    // The following methods are thread-safe after open().
    LeaderServices& duties() const { return *duties_; }
    AutoscalerHost& autoscaler() const { return *autoscaler_; }
    CertificateHost& certificates() const { return *certificates_; }
    void query_notifications(const api::AskNotifications& call, ServerReply done);

    // Returns the status of the leader services, for metrics. May be called on any thread, at any
    // time.
    server::LeaderStatus status() const;
    /// Adds the leader-only metrics.
    void add_metrics(api::Metrics& metrics, const std::string& host);

private:
    /// Called once the new leader has applied all earlier entries.
    void begin_term(const state::Snapshot& snapshot, Term term);
    void set_first_configs(const state::Snapshot& snapshot);

    Parts parts_;
    /// Sends notifications. Null if notifications are not configured.
    std::unique_ptr<NotificationHost> notifications_;
    std::unique_ptr<AutoscalerHost> autoscaler_;
    std::unique_ptr<CertificateHost> certificates_;
    std::unique_ptr<LeaderServices> duties_;
};

}  // namespace nl::agent
