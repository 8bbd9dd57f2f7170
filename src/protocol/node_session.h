#pragma once
// What travels in a node's session: one bidirectional stream that the node opens and keeps (service
// Node.Session on the RPC port). Each frame is the binary form (base/codec.h) of NodeToServer or
// ServerToNode with exactly one member set. Frames of one direction arrive in order and none is
// lost while the stream lives; after it broke, the node opens another, says NodeHello and gets the
// whole allocation set. Owned by the node side (client::Node makes and reads them); the server side
// is server/node_streams. Plain values, no behaviour.
//
// Order: NodeHello -> Registered, then AllocChanges with full = true, then changes as they happen.
// Statuses: one batch in flight, StatusAck frees the next. Calls run over the same stream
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
#include <vector>

namespace nl::protocol {

inline constexpr std::uint64_t kNodeProtocolVersion = 1;
/// Allocations in one AllocChanges at most; larger sets are split into several (only the first has
/// `full`, only the last `end`).
inline constexpr std::size_t kMaxAllocsPerFrame = 512;
/// Statuses in one StatusBatch at most.
inline constexpr std::size_t kMaxStatusesPerBatch = 1024;

// ---- node to server

/// The first frame: registers the node, or updates it when it is sent again on a living stream.
struct NodeHello {
    std::uint64_t protocol{};
    /// Id, secret, datacenter, attributes, resources, drivers, meta. Status is what the node asks
    /// for (ready).
    model::Node node;
    /// Random for each agent process, so that two machines with one node ID can be told apart.
    /// Older agents send 0.
    std::uint64_t process_id{};
    NL_FIELDS(NodeHello, (1, protocol), (2, node), (3, process_id))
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
    /// The node is down if nothing is heard from it for this long; it sends a heartbeat every third
    /// of it.
    Duration heartbeat_ttl;
    /// RPC addresses to try when this server goes.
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
    NL_FIELDS(HeartbeatAck, (1, sequence), (2, heartbeat_ttl), (3, servers))
};

/// An allocation as the node needs it. Its job stands once in the frame: `alloc.job` is null and
/// `job` is 1 + its place in AllocChanges::jobs (0: none, for instance when only the desired status
/// matters).
struct PushedAlloc {
    model::Allocation alloc;
    std::uint64_t job{};
    NL_FIELDS(PushedAlloc, (1, alloc), (2, job))
};

struct AllocChanges {
    /// State index the changes belong to.
    Index index;
    /// The allocations of this frame and of those that follow it up to `end` are all the node has;
    /// others it holds are to go.
    bool full{};
    /// The last frame of a set.
    bool end{};
    std::vector<std::shared_ptr<const model::Job>> jobs;
    std::vector<PushedAlloc> changed;
    /// Forgotten by the servers: stop if running, then remove.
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
