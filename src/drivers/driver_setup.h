#pragma once
// What a driver is made from when the node starts: its `plugin` block, the client's options and the
// node's supervisor. Each driver's file has a function that takes this and adds the driver to it;
// registry.cc lists them. For one thread.

#include "drivers/driver_base.h"
#include "drivers/network/manager.h"
#include "drivers/processes/supervised.h"
#include "drivers/processes/users.h"

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::drivers {

struct RegistryOptions {
    /// Absolute: the client's state directory and where allocations live.
    std::string state_dir;
    std::string alloc_dir;
    /// `plugin "<name>" { config { ... } }`
    Map<ValueMap> plugins;
    /// client { options { ... } }: driver.allowlist, driver.denylist, driver.raw_exec.enable,
    /// env.denylist, user.denylist, user.checked_drivers.
    StringMap options;
    /// `hardening = "strict"`: rules that are stricter than Nomad's hold where the owner wrote
    /// nothing else.
    bool strict{};
    /// client { chroot_env { ... } }; empty: the default set.
    StringMap chroot_env;
    std::string parent_cgroup{kDefaultCgroupParent};
    StringMap host_env;
    double core_mhz{1000};
    /// What jobs may never reach of this node: the agent's own API ("address:port").
    std::vector<std::string> egress_deny_ports;
    /// A developer's own machine: the http driver may reach the rest of it.
    bool dev{};
    /// What containers of an earlier run had mounted and joined is gone.
    bool rebooted{};
    /// MHz of all cores, for hard limits.
    std::int64_t total_compute{};
    NetworkOptions network;
    /// Answers of `perform_network`; any thread.
    NetworkManager::OnDone on_network;
};

class DriverSetup {
public:
    /// `drivers` takes what is added. All three outlive this.
    DriverSetup(
        const RegistryOptions& options,
        Supervised& supervised,
        std::vector<std::unique_ptr<DriverBase>>& drivers
    )
        : options_(options), supervised_(supervised), drivers_(drivers) {}

    const RegistryOptions& options() const { return options_; }
    /// Outlives the drivers; its sink is theirs.
    Supervised& supervised() const { return supervised_; }

    /// `plugin "<name>" { config { ... } }`; empty if there is none.
    ValueMap plugin(const std::string& name);
    /// Whether a driver has asked for that block.
    bool is_known_plugin(const std::string& name) const { return known_plugins_.contains(name); }

    /// A client option that is a boolean in any of Go's spellings, by Nomad's name or its older
    /// one.
    bool flag(const char* name, const char* old, bool otherwise) const;
    /// driver.allowlist and driver.denylist. A driver that they refuse may be added, to clear away
    /// what its tasks left; it is never called.
    bool allows(std::string_view driver) const;
    /// user.denylist and user.checked_drivers.
    UserPolicy users() const;
    /// env.denylist: variables of the agent that tasks don't get.
    std::vector<std::string> denied_env() const;

    void add(std::unique_ptr<DriverBase> driver) { drivers_.push_back(std::move(driver)); }
    /// The engine whose containers hold the networks of allocations; null if there is none.
    EngineDriver* network_engine() const { return network_engine_; }
    void set_network_engine(EngineDriver& engine) { network_engine_ = &engine; }

private:
    const std::string* option(const char* name, const char* old) const;
    std::optional<std::vector<std::string>> list(const char* name, const char* old) const;

    const RegistryOptions& options_;
    Supervised& supervised_;
    std::vector<std::unique_ptr<DriverBase>>& drivers_;
    std::set<std::string> known_plugins_;
    EngineDriver* network_engine_{};
};

/// Nomad's default for env.denylist.
std::vector<std::string> default_denied_env();

}  // namespace nl::drivers
