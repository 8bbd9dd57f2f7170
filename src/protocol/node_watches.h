#pragma once
// The second kind of frames of a node's session (io::Frame::kind "more"): services the node offers
// and what its tasks want to know of the servers' state. Each frame is the binary form of NodeMore
// or ServerMore with exactly one member set; order and loss are those of the session. Owned by the
// node side, the server side is server/nodes/node_watches.cc. Plain values, no behaviour.

#include "base/codec.h"
#include "base/fields.h"
#include "base/uuid.h"
#include "model/service_registration.h"
#include "model/variable.h"
#include "protocol/service_catalogue.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::protocol {

/// Watches of one node at once; more are refused with ResourceExhausted.
inline constexpr std::size_t kMaxWatches = 65536;
/// Service instances in one ServiceBatch at most, but for a full one.
inline constexpr std::size_t kMaxServicesPerBatch = 1024;

/// Service instances the node offers or no longer offers. One batch is on its way; ServiceAck frees
/// the next. `full`: the instances in it are all the node has, others registered in its name go.
struct ServiceBatch {
    std::uint64_t sequence{};
    bool full{};
    std::vector<model::ServiceRegistration> upsert;
    /// Ids.
    std::vector<std::string> remove;
    NL_FIELDS(ServiceBatch, (1, sequence), (2, full), (3, upsert), (4, remove))
};

enum class WatchKind : unsigned char {
    Variable = 0,      // VariableAnswer
    VariableList = 1,  // VariableListAnswer
    Service = 2,       // ServiceAnswer
    Services = 3,      // ServiceNamesAnswer
    Alloc = 4,         // AllocAnswer: the predecessors of an allocation
    Identity = 5,      // IdentityAnswer: a fresh token of the task; told once, it has no changes
    Consul = 6,        // ConsulAnswer (consul_watches.h)
};

/// Something of the servers' state that an allocation's task wants to know, now and whenever it
/// changes, with the rights of that task. Sent again on every new session.
struct WatchRequest {
    /// Chosen by the node, unique within it.
    std::uint64_t watch{};
    WatchKind kind{};
    std::string namespace_;
    /// Path, prefix or service name; for Alloc the allocation's id, for Identity the name of the
    /// identity block ("default" for the unnamed one).
    std::string name;
    Uuid alloc_id;
    std::string task;
    /// Ends the watch; nothing else is read.
    bool stop{};
    NL_FIELDS(
        WatchRequest,
        (1, watch),
        (2, kind),
        (3, namespace_),
        (4, name),
        (5, alloc_id),
        (6, task),
        (7, stop)
    )
};

struct NodeMore {
    Box<ServiceBatch> services;
    Box<WatchRequest> watch;
    Box<CatalogueRequest> catalogue;
    /// An encoded message about the private network.
    Bytes network;
    NL_FIELDS(NodeMore, (1, services), (2, watch), (3, catalogue), (8, network))
};

struct ServiceAck {
    std::uint64_t sequence{};
    NL_FIELDS(ServiceAck, (1, sequence))
};

struct VariableAnswer {
    bool found{};
    model::VariableDecrypted variable;
    NL_FIELDS(VariableAnswer, (1, found), (2, variable))
};
struct VariableListAnswer {
    std::vector<model::VariableMetadata> variables;
    NL_FIELDS(VariableListAnswer, (1, variables))
};
struct ServiceAnswer {
    std::vector<model::ServiceRegistration> services;
    NL_FIELDS(ServiceAnswer, (1, services))
};
struct ServiceNamesAnswer {
    std::vector<model::ServiceRegistrationStub> services;
    NL_FIELDS(ServiceNamesAnswer, (1, services))
};
/// The predecessors of the watching allocation, and the location of its data.
struct AllocAnswer {
    bool found{};
    /// Every predecessor has ended, or its node is unreachable.
    bool gone{};
    /// The node of `disk_from` if that is set, else of the allocation that the watch names.
    Uuid node_id;
    /// True if the fields below are set.
    bool locates_data{};
    /// Describes the predecessor that is still stopping, unless `gone`.
    std::string waits_for;
    /// The allocation whose sticky disk is to be taken over; nil if there is none.
    Uuid disk_from;
    /// One message for each disk or volume whose earlier data the allocation does not get.
    std::vector<std::string> replaced_data;
    /// Set if the watch names the watching allocation itself: a successor will need its sticky
    /// disk, and one is waiting for it now.
    bool disk_needed{};
    bool disk_awaited{};
    /// With those: the generation of the sticky disk that the instance continues with.
    std::uint64_t disk_generation{};
    /// With `disk_needed`: the instance has gone on without this disk, so a node that is short of
    /// space may delete it.
    bool disk_superseded{};
    NL_FIELDS(
        AllocAnswer,
        (1, found),
        (2, gone),
        (3, node_id),
        (4, locates_data),
        (5, waits_for),
        (6, disk_from),
        (7, replaced_data),
        (8, disk_needed),
        (9, disk_awaited),
        (10, disk_generation),
        (11, disk_superseded)
    )
};
/// A signed identity. `expires_at` is zero for one without an end. The token is a secret.
struct IdentityAnswer {
    std::string token;
    WallTime expires_at;
    NL_FIELDS(IdentityAnswer, (1, token), (2, expires_at))
};

/// What a watch sees: once soon after it was asked for, and after every change.
struct WatchUpdate {
    std::uint64_t watch{};
    /// ErrorCode + 1, or 0: the binary form of the kind's answer is in `data`.
    std::uint64_t error{};
    std::string message;
    Bytes data;
    NL_FIELDS(WatchUpdate, (1, watch), (2, error), (3, message), (4, data))
};

struct ServerMore {
    Box<ServiceAck> service_ack;
    Box<WatchUpdate> watch;
    Box<CatalogueUpdate> catalogue;
    /// An encoded message about the private network.
    Bytes network;
    NL_FIELDS(ServerMore, (1, service_ack), (2, watch), (3, catalogue), (8, network))
};

}  // namespace nl::protocol
