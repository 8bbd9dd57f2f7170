#pragma once
// The servers' side of watches of the kind Consul (protocol/consul_watches.h). Every task reads
// every key, as under Nomad with a Consul that has no rules, unless a policy denies it. Services
// and nodes are shown by the task's own rights, and its own node always.

#include "server/nodes/node_streams.h"

#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::server {

struct ConsulQuestion {
    const state::Snapshot& snapshot;
    /// Of the task that asks.
    const state::AllocView& alloc;
    const protocol::WatchRequest& request;
    const NodeStreams::Options& options;
};

/// The binary form of a protocol::ConsulAnswer. Errors: InvalidArgument for an unknown subject,
/// ResourceExhausted beyond kMaxConsulKeysBytes, and as the keyring says.
Result<Bytes> consul_answer(const ConsulQuestion& question);

/// Watches whose answers may be others now: all of some subjects, and single names.
struct ConsulChanges {
    std::set<std::string_view> subjects;
    std::set<std::pair<std::string_view, std::string>> names;
};
ConsulChanges consul_changes(
    const std::vector<state::Effects>& effects, const state::Snapshot& after
);

}  // namespace nl::server
