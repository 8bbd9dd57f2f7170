#pragma once
// What the API asks of the servers themselves rather than of their state: who belongs to the
// cluster and who leads it, keys, locks, snapshots, garbage. Each call goes to the thread that owns
// the matter and is answered from there.
// Owns the logins with their thread, until stop(). Any thread.

#include "agent/consensus/consensus.h"
#include "agent/consensus/snapshot_files.h"
#include "agent/http/login_host.h"
#include "agent/images/image_host.h"
#include "agent/leader/keyring_care.h"
#include "agent/leader/leading.h"
#include "agent/leader/scheduling.h"
#include "agent/membership/joining.h"
#include "agent/membership/member_care.h"
#include "agent/regions/region_links.h"
#include "agent/server/contexts.h"

namespace nl::agent {

class ServerCalls {
public:
    struct Parts {
        const ServerOptions& options;
        io::EventLoop& leader_loop;
        io::EventLoop& chores;
        Consensus& consensus;
        Contexts& contexts;
        Scheduling& scheduling;
        KeyringCare& keyring_care;
        RegionLinks& regions;
        Joining& joining;
        MemberCare& members;
        Leading& leading;
        SnapshotFiles& snapshots;
        ImageHost& images;
    };

    explicit ServerCalls(Parts parts) : parts_(parts) {}

    void stop() { logins_.stop(); }
    void answer(api::WaitServer call, ServerReply done);

private:
    /// Calls that need a cluster.
    void answer_in_cluster(const api::WaitServer& call, ServerReply done);
    void transfer(ServerId to, ServerReply done);
    void force_leave(const std::string& name, const ServerReply& done);
    void drain(const ServerReply& done);
    void read_log(const api::ReadLog& call, ServerReply done);
    /// On the leader's loop: carries away all that has ended, whatever its age.
    void collect_garbage(const ServerReply& done);

    Parts parts_;
    LoginHost logins_;
};

}  // namespace nl::agent
