#pragma once
// Carries the node's requests to Vault over HTTP, on threads of its own: a cluster that does not
// answer holds up nobody but its own. Also looks for each cluster's version, which the node then
// offers as attributes. Neither requests nor answers are logged.

#include "agent/config/vault_config.h"
#include "base/value.h"
#include "client/vault/vault_call.h"

#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace nl::agent {

class VaultHost {
public:
    struct Handlers {
        /// Once for each call. Any thread.
        std::function<void(client::VaultDone)> on_done;
        /// All attributes that are known, whenever a cluster is found or has another version. Any
        /// thread.
        std::function<void(StringMap)> on_attributes;
    };

    VaultHost(std::vector<VaultOptions> clusters, Handlers handlers);
    VaultHost(const VaultHost&) = delete;
    VaultHost& operator=(const VaultHost&) = delete;
    ~VaultHost();

    /// Begins to look for the clusters.
    void start();
    /// On one thread with replace(); returns at once.
    void perform(client::VaultCall call);
    struct Cluster;
    using Clusters = std::vector<std::unique_ptr<Cluster>>;
    /// These clusters from now on; what stays the same goes on. Returns the others: destroying them
    /// waits for what they are doing.
    [[nodiscard]] std::shared_ptr<Clusters> replace(const std::vector<VaultOptions>& clusters);
    /// Tokens that are to be revoked still are, if their cluster answers; nothing else is done.
    void stop();

private:
    void begin(Cluster& cluster);

    Handlers handlers_;
    Clusters clusters_;
    struct Found;
    std::shared_ptr<Found> found_;
};

}  // namespace nl::agent
