#pragma once
// The inputs for creating drivers at startup: `plugin` blocks, client options and the supervisor.
// Each driver has a function that adds it to a DriverSetup, listed in registry.cc. Not thread-safe.

#include "drivers/driver_base.h"
#include "drivers/network/manager.h"
#include "drivers/processes/supervised.h"
#include "drivers/users.h"

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::drivers {

class HealthStatus;
class MountWatch;

struct RegistryOptions {
    /// The absolute paths of the client's state and allocation directories.
    std::string state_dir;
    std::string alloc_dir;
    /// The configuration of each plugin by name, from `plugin "<name>" { config { ... } }`.
    Map<ValueMap> plugins;
    /// client { options { ... } }: driver.allowlist, driver.denylist, driver.raw_exec.enable,
    /// env.denylist, user.denylist, user.checked_drivers.
    StringMap options;
    /// Set by `hardening = "strict"`. Enables defaults that are stricter than Nomad's.
    bool strict{};
    /// The client's `chroot_env` block. If empty, the default set is used.
    StringMap chroot_env;
    std::string parent_cgroup{kDefaultCgroupParent};
    /// The agent's environment, and the part of it that isolated tasks inherit.
    StringMap host_env;
    StringMap shared_env{};
    /// The agent's configuration files and directories, which isolated tasks do not see.
    std::vector<std::string> config_paths{};
    double core_mhz{1000};
    /// Endpoints ("address:port") that jobs must never reach, namely the agent's API.
    std::vector<std::string> egress_deny_ports;
    /// True in development mode, where the http driver may reach other local ports.
    bool dev{};
    /// True after a reboot, when the mounts and namespaces of earlier containers no longer exist.
    bool rebooted{};
    /// The total MHz of all cores, used for hard CPU limits.
    std::int64_t total_compute{};
    NetworkOptions network;
    /// Receives the results of `perform_network`, on any thread.
    NetworkManager::OnDone on_network;
    /// The driver `user` starts it if the node has a team. It may be null.
    std::shared_ptr<MountWatch> mounts{};
    /// It may be null too.
    std::shared_ptr<HealthStatus> health{};
    /// Where that driver may link Slurm's commands, so that all members can run them.
    std::string slurm_directory{};
};

class DriverSetup {
public:
    /// New drivers are appended to `drivers`. All three arguments must outlive this object.
    DriverSetup(
        const RegistryOptions& options,
        Supervised& supervised,
        std::vector<std::unique_ptr<DriverBase>>& drivers
    )
        : options_(options), supervised_(supervised), drivers_(drivers) {}

    const RegistryOptions& options() const { return options_; }
    /// Returns the supervised tasks, which outlive the drivers and share their event sink.
    Supervised& supervised() const { return supervised_; }

    /// Returns the `config` of the named plugin block, or an empty map.
    ValueMap plugin(const std::string& name);
    /// Returns true if a driver has requested this plugin block.
    bool is_known_plugin(const std::string& name) const { return known_plugins_.contains(name); }

    /// Reads a boolean client option in Go syntax, under its current or deprecated name.
    bool flag(const char* name, const char* old, bool otherwise) const;
    /// Checks driver.allowlist and driver.denylist. A denied driver may still be added to clean up
    /// after its old tasks, but it is never called.
    bool allows(std::string_view driver) const;
    /// Returns the policy from user.denylist and user.checked_drivers.
    UserPolicy users() const;
    /// Returns env.denylist, the agent's variables that tasks do not inherit.
    std::vector<std::string> denied_env() const;

    void add(std::unique_ptr<DriverBase> driver) { drivers_.push_back(std::move(driver)); }
    /// Returns the engine whose containers own allocation network namespaces, or null.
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
