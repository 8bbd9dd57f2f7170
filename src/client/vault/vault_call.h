#pragma once
// A request to a Vault or OpenBao cluster as the node's core writes it, and its answer. Whoever
// runs the core carries it over HTTP (agent/node/vault_host.h). Both may hold secrets: neither is
// ever logged.

#include "base/strong.h"
#include "base/time.h"

#include <cstdint>
#include <map>
#include <string>

namespace nl::client {

struct VaultCall {
    Ticket ticket;
    /// The name of a `vault` block in the agent's configuration.
    std::string cluster;
    std::string method;
    /// Below /v1/, with its query; encoded.
    std::string path;
    /// "" is that of the agent's configuration.
    std::string namespace_;
    /// "" for none.
    std::string token;
    /// JSON, or "".
    std::string body;
    /// The last call for a task: it is still made when the agent ends.
    bool farewell{};
};

/// Once for each call.
struct VaultDone {
    Ticket ticket;
    /// HTTP's, or 0 if there was no answer: `error` says why.
    int status{};
    std::string body;
    std::string error;
};

/// What the node's core knows of a cluster.
struct VaultCluster {
    /// Where the JWT auth method is mounted, below auth/.
    std::string login_path{"jwt-nomad"};
    /// For jobs that name none; "" leaves it to the auth method.
    std::string role;
    /// Likewise.
    std::string namespace_;
};

struct VaultSettings {
    std::map<std::string, VaultCluster, std::less<>> clusters;
    /// Template secrets that cannot be read: how often they are asked for (0: without end), and how
    /// long is waited between.
    std::int64_t attempts{12};
    Duration backoff{milliseconds(250)};
    Duration backoff_max{minutes(1)};
    /// How long a secret without a lease counts as fresh.
    Duration default_lease{minutes(5)};
};

}  // namespace nl::client
