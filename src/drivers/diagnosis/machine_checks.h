#pragma once
// Checks whether this machine can run an agent and its tasks. `doctor`, `install` and a running
// node share these checks. They change nothing and send nothing over the network.

#include "drivers/diagnosis/firewall_checks.h"
#include "drivers/usage/disk_level.h"
#include "model/node_problems.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::drivers {

struct MachineCheckOptions {
    bool runs_tasks{};
    /// The directories that the agent writes to. They need not exist yet.
    std::vector<std::string> directories;
    /// Replaces the default threshold for a full disk. 0 disables the disk check.
    std::optional<std::uint64_t> min_free_bytes;
    std::vector<RequiredPorts> ports;
    std::string bridge_name;
    std::string bridge_subnet;
    std::string bridge_subnet_ipv6;
    /// The names of problems that are not reported.
    std::vector<std::string> ignored;
    /// The directories of writable host volumes, which may be on other disks.
    std::vector<std::string> volume_directories{};
};

/// Checks the free space. This is fast.
std::vector<model::NodeProblem> check_disks(const MachineCheckOptions& options, bool was_full);

/// Checks the settings and the separate disks that the docker driver's attributes name.
std::vector<model::NodeProblem> check_docker(
    const MachineCheckOptions& options, StringMap attributes
);

/// Checks the disks of host volumes that are not among the agent's.
std::vector<model::NodeProblem> check_volume_disks(const MachineCheckOptions& options);

/// The listing is empty without root. This blocks on the firewall tools.
FirewallListing list_firewall();

/// Runs all other checks. This blocks on the firewall tools, which require root.
std::vector<model::NodeProblem> check_machine(const MachineCheckOptions& options);

/// Returns true if the exec driver uses runc here, and would use crun if that were installed.
bool would_gain_from_crun();

/// Returns the command that installs a recent crun, or "".
std::string crun_install_command();

/// Returns the command that installs a package with this machine's package manager, or "".
std::string package_install_command(std::string_view package);

}  // namespace nl::drivers
