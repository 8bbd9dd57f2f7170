#pragma once
// How long the leader takes to answer its nodes, under the names of the calls that Nomad's nodes
// make: registrations, heartbeats and statuses. Belongs to the leader's loop.

#include "base/time.h"
#include "protocol/node_session.h"
#include "server/nodes/node_streams.h"

#include <map>

namespace nl::telemetry {

class NodeCallTimes {
public:
    void asked(server::SessionId session, const protocol::NodeToServer& frame, Instant now);
    void answered(server::SessionId session, const protocol::ServerToNode& frame, Instant now);
    void closed(server::SessionId session) { asked_.erase(session); }
    void clear() { asked_.clear(); }

private:
    /// Zero: nothing waits. A node sends the next of a kind when the last is answered.
    struct Asked {
        Instant hello;
        Instant heartbeat;
        Instant statuses;
    };
    std::map<server::SessionId, Asked> asked_;
};

}  // namespace nl::telemetry
