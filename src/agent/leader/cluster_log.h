#pragma once
// The lines from which an operator follows the cluster: who belongs to it, and while this server
// leads, what happens to jobs, nodes and deployments. No more than a bounded number in a second.

#include "agent/consensus/applier_host.h"
#include "raft/message.h"
#include "server/notifications/cluster_news.h"

#include <cstddef>
#include <string>

namespace nl::agent {

/// "server 17 (server2.global)", as every line names a server.
std::string server_words(const raft::Membership& members, ServerId id);

/// On the thread that is told of memberships.
class MemberLog {
public:
    /// What changed since the last call.
    void tell(const raft::Membership& members);
    std::string words(ServerId id) const { return server_words(before_, id); }

private:
    raft::Membership before_;
};

/// On the leader's loop.
class ClusterLog {
public:
    /// Everything in this state is known.
    void begin(const state::Snapshot& snapshot) { news_.begin(snapshot); }
    void tell(const ApplierHost::Batch& batch);

private:
    server::ClusterNews news_;
    /// The second whose lines are counted, and what did not fit into it.
    Instant since_;
    std::size_t lines_{0};
    std::size_t left_out_{0};
};

}  // namespace nl::agent
