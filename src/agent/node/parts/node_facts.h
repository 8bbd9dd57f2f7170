#pragma once
// Fingerprints the host and applies configuration overrides. Slow fingerprints run on a background
// thread.
//
// The node's loop, the drivers and the secret plugins must remain valid until stop(). The owner
// calls open(), start() and stop().

#include "agent/node/parts/card_monitor.h"
#include "agent/node/parts/node_dns.h"
#include "agent/node/parts/node_drivers.h"
#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_setup.h"
#include "agent/node/parts/node_storage.h"
#include "agent/publishing/publisher.h"

#include <memory>
#include <thread>
#include <vector>

namespace nl::agent {

class HealthCheck;
class ProblemMonitor;

class NodeFingerprinter {
public:
    NodeFingerprinter(
        const NodeSetup& setup, NodeLoop& loop, const NodeDrivers& drivers, NodeStorage& storage
    )
        : setup_(&setup), loop_(&loop), drivers_(&drivers), storage_(&storage) {}

    /// Reads the devices defined in the configuration. `publisher` may be null. Errors:
    /// InvalidArgument for invalid configured devices.
    Result<void> open(const Publisher* publisher, const NodeDns& dns);
    /// Starts the slow fingerprints, which are reported when they finish.
    void start();
    /// Waits for the background thread.
    void stop();

    /// Sends the current fingerprint to the state machine. Call on the loop.
    void publish_fingerprint();
    /// Sets the node attributes fingerprinted from Vault. Thread-safe.
    void set_vault_attributes(StringMap attributes);
    /// Adds model::kShuttingDownAttribute. Thread-safe.
    void announce_shutdown();
    /// Takes effect with the next fingerprint. Call on the loop.
    void set_network_attributes(StringMap attributes) {
        network_attributes_ = std::move(attributes);
    }

private:
    void run_slow_fingerprints();
    /// Returns true if the fingerprint has changed. Call on the loop.
    bool apply_card_scan(const drivers::CardScan& scan);
    /// Call off the loop.
    void review_mounts();

    const NodeSetup* setup_;
    NodeLoop* loop_;
    const NodeDrivers* drivers_;
    NodeStorage* storage_;
    const Publisher* publisher_{nullptr};
    /// Devices defined in the configuration.
    std::vector<model::NodeDeviceResource> configured_devices_;
    std::thread fingerprint_thread_;
    std::shared_ptr<ProblemMonitor> monitor_;
    CardMonitor card_monitor_;
    /// Null unless one is configured.
    std::shared_ptr<HealthCheck> health_check_;

    // Accessed only on the loop.
    /// The results of the slow fingerprints.
    StringMap more_attributes_;
    drivers::CardInventory card_inventory_;
    drivers::CardReport cards_;
    std::optional<model::NodeProblem> health_problem_;
    StringMap vault_attributes_;
    StringMap network_attributes_;
    StringMap problem_attributes_;
    StringMap mount_attributes_;
    bool is_shutting_down_{false};
};

}  // namespace nl::agent
