#pragma once
// Creates and removes the network namespaces of allocations. The mode "bridge" is built in
// (bridge.h), and "cni/<name>" runs CNI plugins. A record is written before anything is created, so
// networks are reused after a restart and those of unknown allocations are removed. Calls return
// immediately, and run in order for each allocation.

#include "client/network.h"
#include "drivers/engine/driver.h"
#include "drivers/network/cni.h"
#include "drivers/workers.h"
#include "io/loop.h"

#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>

namespace nl::drivers {

struct NetworkOptions {
    /// Holds a record of each network.
    std::string directory;
    /// Folders of plugins; empty: /opt/cni/bin and Debian's /usr/lib/cni.
    std::vector<std::string> cni_path;
    /// Configurations for "cni/<name>".
    std::string cni_config_dir{"/opt/cni/config"};
    std::string bridge_name{"nomad"};
    std::string bridge_subnet{"172.26.64.0/20"};
    /// "" for none.
    std::string bridge_subnet_ipv6{};
    bool bridge_hairpin{};
    bool bridge_routed{};
    std::string node_id;
    /// What allocations of the bridge network get as their resolver if neither the job nor a plugin
    /// says it: by the path of their namespace and their id. Nothing: the machine's own. May be
    /// empty; called on several threads.
    std::function<std::optional<model::DNSConfig>(const std::string&, const std::string&)> resolver{
    };
};

class NetworkManager {
public:
    using OnDone = std::function<void(client::NetworkDone)>;

    /// `docker` makes sandboxes for its tasks; null without it.
    NetworkManager(NetworkOptions options, EngineDriver* docker, OnDone on_done);
    ~NetworkManager();
    NetworkManager(const NetworkManager&) = delete;
    NetworkManager& operator=(const NetworkManager&) = delete;

    void perform(client::NetworkCall call);
    /// Removes the networks of all but these allocations.
    void keep_only(std::set<Uuid> known);
    /// Restores the parts of the bridge network that another program removed. Blocking; any thread.
    Result<void> repair() const;

    /// The bridge and CNI networks that jobs can be placed for, at once.
    void add_facts(model::Node& node) const;
    /// plugins.cni.version.<plugin> and what else takes asking programs: for the node's attributes.
    StringMap attributes() const;

private:
    struct Record;
    /// `made`: it was not there, or no longer whole.
    Result<client::NetworkState> set_up(
        const Uuid& alloc, const client::SetUpNetwork& work, bool& made
    );
    /// Whether what was made is there still: a reboot takes it away, and an engine that is
    /// restarted.
    bool is_whole(const Uuid& alloc, const Record& record) const;
    /// After a boot the engine may come later than the agent.
    void wait_for_engine(const Uuid& alloc) const;
    Result<void> tear_down(const Uuid& alloc);
    Result<CniList> configuration(const std::string& mode) const;
    std::string record_path(const Uuid& alloc) const;

    NetworkOptions options_;
    EngineDriver* docker_;
    OnDone on_done_;
    Cni cni_;
    Instant engine_due_;
    std::atomic<bool> stopping_{false};
    std::mutex mutex_;
    /// One at a time for an allocation.
    std::map<Uuid, std::vector<client::NetworkCall>> busy_;
    Workers workers_;
};

/// Makes a network namespace that stays without a process, with loopback up; its path below
/// /run/netns. One that exists is taken. Errors: PermissionDenied, Unavailable.
Result<std::string> make_network_namespace(const std::string& name);
Result<void> remove_network_namespace(const std::string& name);

}  // namespace nl::drivers
