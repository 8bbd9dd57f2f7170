#pragma once
// What begins when this server leads and ends when it no longer does. Owns the leader's duties,
// which run on the leader's loop, and notifications and the autoscaler with their threads. Roles
// come from the replica's loop, batches from the applier's; a term begins on the leader's loop.

#include "agent/autoscaling/autoscaler_host.h"
#include "agent/certificates/certificate_host.h"
#include "agent/consensus/consensus.h"
#include "agent/leader/keyring_care.h"
#include "agent/leader/leader_duties.h"
#include "agent/leader/scheduling.h"
#include "agent/membership/member_care.h"
#include "agent/membership/own_member.h"
#include "agent/notifications/notification_host.h"
#include "agent/regions/region_links.h"
#include "agent/server/contexts.h"

#include <memory>
#include <string>
#include <vector>

namespace nl::agent {

class Leading {
public:
    struct Parts {
        const ServerOptions& options;
        const OwnMember& own;
        io::EventLoop& loop;
        KeyringHost& keyring;
        Consensus& consensus;
        Contexts& contexts;
        Scheduling& scheduling;
        KeyringCare& keyring_care;
        RegionLinks& regions;
        MemberCare& members;
    };

    explicit Leading(Parts parts) : parts_(parts) {}

    /// Between Consensus::open and its start. The autoscaler acts through `backend`, until stop().
    void open(ApiBackend& backend);
    /// Ends its own threads.
    void stop();
    /// Lets go of the nodes' connections, after the end of the leader's loop.
    void drop_sessions();

    // As Consensus::Listeners.
    void change_role(const raft::RoleChange& role);
    void applied(const std::shared_ptr<const ApplierHost::Batch>& batch);

    // Any thread, after open().
    LeaderDuties& duties() const { return *duties_; }
    AutoscalerHost& autoscaler() const { return *autoscaler_; }
    CertificateHost& certificates() const { return *certificates_; }
    void ask_notifications(const api::AskNotifications& call, ServerReply done);
    /// One sentence for each of this server's certificates that ends soon.
    void set_certificate_problems(std::vector<std::string> problems);

    // For metrics; any thread, at any time.
    server::LeaderStatus status() const;
    /// What only a leader measures.
    void add_metrics(api::Metrics& metrics, const std::string& host);

private:
    /// This server leads with everything that was committed before.
    void begin_term(const state::Snapshot& snapshot, Term term);
    void set_first_configs(const state::Snapshot& snapshot);

    Parts parts_;
    /// Null: nobody is to be told.
    std::unique_ptr<NotificationHost> notifications_;
    std::unique_ptr<AutoscalerHost> autoscaler_;
    std::unique_ptr<CertificateHost> certificates_;
    std::unique_ptr<LeaderDuties> duties_;
};

}  // namespace nl::agent
