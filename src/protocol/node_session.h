#pragma once
// The messages of a node session: one long-lived bidirectional stream that the node opens (service
// Node.Session on the RPC port). Each frame is an encoded (base/codec.h) NodeToServer or
// ServerToNode with exactly one member set. Frames are ordered and reliable within a stream. After
// a disconnect, the node opens a new stream, sends NodeHello and receives its complete allocation
// set. client::Node owns the protocol; the server side is server/node_streams.
//
// Sequence: NodeHello, Registered, AllocChanges with full = true, then incremental changes. One
// StatusBatch is in flight at a time, until its StatusAck. Calls use the same stream
// (node_calls.h).

#include "base/codec.h"
#include "base/fields.h"
#include "base/time.h"
#include "base/uuid.h"
#include "model/allocation/alloc_status.h"
#include "model/allocation/allocation.h"
#include "model/node.h"
#include "protocol/node_calls.h"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace nl::protocol {

inline constexpr std::uint64_t kNodeProtocolVersion = 1;
/// Maximum number of allocations per AllocChanges. Larger sets are split: only the first frame has
/// `full`, and only the last has `end`.
inline constexpr std::size_t kMaxAllocsPerFrame = 512;
/// Maximum number of statuses per StatusBatch.
inline constexpr std::size_t kMaxStatusesPerBatch = 1024;

/// Starts the error with which a server rejects an agent once it is certain that another machine
/// runs the same node. Nodes match the text, so it must not change.
inline constexpr std::string_view kClonedNodeError = "this machine is a copy of a running node";

// ---- node to server

/// The first frame, which registers the node. Sending it again on the same stream updates the node.
struct NodeHello {
    std::uint64_t protocol{};
    /// The ID, secret, datacenter, attributes, resources, drivers and meta, and the requested
    /// status (ready).
    model::Node node;
    /// Random for each agent process, so that two machines with one node ID can be told apart.
    /// 0 means unknown.
    std::uint64_t process_id{};
    /// The agent has just started, as opposed to reconnecting.
    bool has_started{};
    NL_FIELDS(NodeHello, (1, protocol), (2, node), (3, process_id), (4, has_started))
};

struct NodeHeartbeat {
    std::uint64_t sequence{};
    NL_FIELDS(NodeHeartbeat, (1, sequence))
};

struct StatusBatch {
    std::uint64_t sequence{};
    std::vector<model::AllocStatus> statuses;
    NL_FIELDS(StatusBatch, (1, sequence), (2, statuses))
};

struct NodeToServer {
    Box<NodeHello> hello;
    Box<NodeHeartbeat> heartbeat;
    Box<StatusBatch> statuses;
    Box<CallData> call_data;
    Box<CallEnd> call_end;
    NL_FIELDS(
        NodeToServer, (1, hello), (2, heartbeat), (3, statuses), (4, call_data), (5, call_end)
    )
};

// ---- server to node

struct Registered {
    std::uint64_t protocol{};
    /// The node is marked down after this long without contact. It sends three heartbeats per TTL.
    Duration heartbeat_ttl;
    /// RPC addresses to try if this server becomes unreachable.
    std::vector<std::string> servers;
    model::NodeStatus status{};
    model::NodeEligibility eligibility{};
    NL_FIELDS(
        Registered, (1, protocol), (2, heartbeat_ttl), (3, servers), (4, status), (5, eligibility)
    )
};

struct HeartbeatAck {
    std::uint64_t sequence{};
    Duration heartbeat_ttl;
    std::vector<std::string> servers;
    /// If not zero, the node sends its heartbeats at this shorter interval, because it runs a group
    /// that wants a spare instance when the node is silent.
    Duration probe_interval{};
    NL_FIELDS(HeartbeatAck, (1, sequence), (2, heartbeat_ttl), (3, servers), (4, probe_interval))
};

/// An allocation sent to a node. Jobs are deduplicated per frame: `alloc.job` is null, and `job` is
/// a 1-based index into AllocChanges::jobs, or 0 if the job is not needed.
struct PushedAlloc {
    model::Allocation alloc;
    std::uint64_t job{};
    NL_FIELDS(PushedAlloc, (1, alloc), (2, job))
};

struct AllocChanges {
    /// State index the changes belong to.
    Index index;
    /// If true, the frames from this one up to `end` contain all of the node's allocations. The
    /// node removes any others.
    bool full{};
    /// True if this is the last frame of a set of allocation changes.
    bool end{};
    std::vector<std::shared_ptr<const model::Job>> jobs;
    std::vector<PushedAlloc> changed;
    /// Allocations that the servers have deleted. The node stops and removes them.
    std::vector<Uuid> removed;
    NL_FIELDS(AllocChanges, (1, index), (2, full), (3, end), (4, jobs), (5, changed), (6, removed))
};

struct StatusAck {
    std::uint64_t sequence{};
    NL_FIELDS(StatusAck, (1, sequence))
};

struct ServerToNode {
    Box<Registered> registered;
    Box<HeartbeatAck> heartbeat_ack;
    Box<AllocChanges> allocs;
    Box<StatusAck> status_ack;
    Box<Call> call;
    Box<Credit> credit;
    Box<CallCancel> cancel;
    Box<CallInput> input;
    NL_FIELDS(
        ServerToNode,
        (1, registered),
        (2, heartbeat_ack),
        (3, allocs),
        (4, status_ack),
        (5, call),
        (6, credit),
        (7, cancel),
        (8, input)
    )
};

}  // namespace nl::protocol

namespace nl::codec {
extern template const StructType& struct_type<protocol::NodeToServer>();
extern template const StructType& struct_type<protocol::PushedAlloc>();
extern template const StructType& struct_type<protocol::AllocChanges>();
extern template const StructType& struct_type<protocol::ServerToNode>();
}  // namespace nl::codec
