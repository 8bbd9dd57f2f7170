#include "drivers/diagnosis/machine_checks.h"

#include "base/shell_quote.h"
#include "base/strings.h"
#include "drivers/diagnosis/docker_rules.h"
#include "drivers/network/bridge.h"
#include "drivers/network/firewall.h"
#include "drivers/processes/cgroup_controllers.h"
#include "io/files.h"
#include "io/mount_table.h"
#include "io/netlink.h"
#include "io/program_lookup.h"
#include "supervisor/launch.h"

#include <arpa/inet.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

namespace nl::drivers {
namespace {

using MachineProblems = std::vector<model::NodeProblem>;

/// Describes the file system that contains `path`, or will contain it. All zero on failure.
struct statvfs file_system_of(std::filesystem::path path) {
    struct statvfs out{};
    while (::statvfs(path.c_str(), &out) != 0 && path.has_relative_path()) {
        path = path.parent_path();
    }
    return out;
}

MachineProblems without_ignored(MachineProblems problems, const MachineCheckOptions& options) {
    std::erase_if(problems, [&](const model::NodeProblem& problem) {
        return std::ranges::count(options.ignored, problem.name) > 0;
    });
    return problems;
}

void check_noexec(const MachineCheckOptions& options, MachineProblems& out) {
    for (const std::string& directory : options.directories) {
        if ((file_system_of(directory).f_flag & ST_NOEXEC) != 0) {
            out.push_back(
                {"noexec",
                 fmt::format(
                     "{} is mounted noexec, but a node runs programs from it. Allow that, and add "
                     "the mount to /etc/fstab.",
                     directory
                 ),
                 fmt::format(
                     "sudo mkdir -p {0}\nsudo mount --rbind {0} {0}\nsudo mount -o "
                     "remount,bind,exec {0}",
                     shell_quote(directory)
                 ),
                 true}
            );
            return;
        }
    }
}

void check_cgroups(MachineProblems& out) {
    if (!has_cgroup_controller("cpu")) {
        out.push_back(
            {"cgroups",
             "The cpu cgroup controller is not available in /sys/fs/cgroup, so tasks cannot be "
             "isolated.",
             io::exists("/run/openrc") ? "sudo rc-update add cgroups\nsudo rc-service cgroups "
                                         "start\nsudo rc-service nomad-lite restart"
                                       : ""}
        );
    } else if (!has_cgroup_controller("memory")) {
        std::string fix;
        for (const char* file : {"/boot/cmdline.txt", "/boot/firmware/cmdline.txt"}) {
            if (io::exists(file)) {
                fix = fmt::format("sudo sed -i '1s/$/ cgroup_enable=memory/' {}", file);
            }
        }
        out.push_back(
            {"memory-controller",
             "The memory cgroup controller is disabled, so tasks run without memory limits. Add "
             "cgroup_enable=memory to the kernel command line, and reboot.",
             fix}
        );
    }
}

/// With cgroups v1, the exec driver uses crun only if runc is missing.
bool prefers_crun() {
    return io::exists(fmt::format("{}/cgroup.controllers", kCgroupMount));
}

/// crun starts no container if cgroups v1 and v2 both have controllers.
bool has_hybrid_controllers() {
    const auto listed = io::read_file(fmt::format("{}/unified/cgroup.controllers", kCgroupMount));
    return listed && !strings::trim(*listed).empty();
}

void check_oci_runtime(MachineProblems& out) {
    if (!io::find_program("runc").empty()) {
        return;
    }
    if (io::find_program("crun").empty()) {
        out.push_back(
            {"oci-runtime",
             "The exec driver needs runc or crun.",
             prefers_crun() ? crun_install_command() : package_install_command("runc")}
        );
    } else if (has_hybrid_controllers()) {
        out.push_back(
            {"oci-runtime",
             "The exec driver needs runc, because crun does not support this machine's mix of "
             "cgroups v1 and v2.",
             package_install_command("runc")}
        );
    }
}

void check_engines(MachineProblems& out) {
    check_oci_runtime(out);
    if (io::exists("/snap/bin/docker") && io::find_program("dockerd").empty()) {
        out.push_back(
            {"docker-snap",
             "Docker is installed as a snap, which cannot access /var/lib or /tmp, so tasks and "
             "builds fail. Save the data of its containers, and replace it.",
             "sudo snap disable docker\n" + package_install_command("docker.io")}
        );
    }
}

/// Returns another interface that has a route into the subnet, or "".
std::string interface_overlapping(const BridgeSubnet& subnet, const std::string& bridge) {
    auto socket = io::netlink::Socket::open();
    if (!socket) {
        return "";
    }
    const auto routes = io::netlink::list_routes(*socket);
    const auto links = io::netlink::list_links(*socket);
    if (!routes || !links) {
        return "";
    }
    const std::uint32_t network = ntohl(io::netlink::read_as<std::uint32_t>(subnet.network));
    for (const io::netlink::Route& route : *routes) {
        // Shorter prefixes are default routes, or the halves of one that a VPN adds.
        constexpr std::uint32_t kPrefixMin = 8;
        const auto link = std::ranges::find(*links, route.link, &io::netlink::Link::index);
        if (route.bits >= kPrefixMin && link != links->end() && link->name != bridge &&
            (route.destination ^ network) >> (32 - std::min(route.bits, subnet.prefix)) == 0) {
            return link->name;
        }
    }
    return "";
}

void check_bridge(const MachineCheckOptions& options, MachineProblems& out) {
    if (!has_firewall_tool()) {
        out.push_back(
            {"bridge-tools",
             "Groups in bridge mode need nftables or iptables. Install one, and restart the agent.",
             package_install_command("nftables")}
        );
    }
    const auto subnets =
        bridge_subnets({"", options.bridge_name, options.bridge_subnet, options.bridge_subnet_ipv6}
        );
    if (!subnets) {
        out.push_back(
            {"bridge-subnet",
             fmt::format("Bridge mode is unavailable: {}.", subnets.error().message),
             "",
             true}
        );
    } else if (const auto other = interface_overlapping(subnets->front(), options.bridge_name);
               !other.empty()) {
        out.push_back(
            {"bridge-subnet",
             fmt::format(
                 "The bridge subnet {} overlaps the network of {}. Set "
                 "client.bridge_network_subnet to an unused range.",
                 options.bridge_subnet,
                 other
             )}
        );
    }
}

void check_resolver(MachineProblems& out) {
    if (!("\n" + io::read_file("/etc/resolv.conf").value_or("")).contains("\nnameserver")) {
        constexpr const char* kStub = "/run/systemd/resolve/stub-resolv.conf";
        out.push_back(
            {"dns",
             "/etc/resolv.conf lists no nameserver, so tasks cannot resolve external names. Add "
             "your network's DNS server to it.",
             io::exists(kStub) ? fmt::format("sudo ln -sf {} /etc/resolv.conf", kStub) : ""}
        );
    }
}

/// Returns Sufficient for a directory that is missing, or is on one of the agent's own disks.
DiskLevel level_of_other_disk(const MachineCheckOptions& options, const std::string& directory) {
    struct stat other{};
    const auto is_same_disk = [&](const std::string& own) {
        struct stat info{};
        return ::stat(own.c_str(), &info) == 0 && info.st_dev == other.st_dev;
    };
    if (::stat(directory.c_str(), &other) != 0 ||
        std::ranges::any_of(options.directories, is_same_disk)) {
        return DiskLevel::Sufficient;
    }
    // The setting was chosen for the agent's disk, and may exceed what a small one can ever offer.
    constexpr std::uint64_t kReserveDivisor = 4;
    const DiskSpace space = space_of(file_system_of(directory));
    const bool is_too_small = options.min_free_bytes > space.total_bytes / kReserveDivisor;
    return disk_level(space, is_too_small ? std::nullopt : options.min_free_bytes, false);
}

}  // namespace

MachineProblems check_disks(const MachineCheckOptions& options, bool was_full) {
    DiskLevel worst = DiskLevel::Sufficient;
    std::string path;
    for (const std::string& directory : options.directories) {
        const struct statvfs disk = file_system_of(directory);
        if ((disk.f_flag & ST_RDONLY) != 0 && io::exists(directory)) {
            const model::NodeProblem problem{
                "disk-read-only",
                fmt::format(
                    "The disk of {} is mounted read-only. The kernel does that after errors, so "
                    "check its log, and repair or replace the disk.",
                    directory
                ),
                "sudo dmesg --level=err",
                true
            };
            return without_ignored({problem}, options);
        }
        const DiskSpace space = space_of(disk);
        if (const DiskLevel level = disk_level(space, options.min_free_bytes, was_full);
            level > worst) {
            worst = level;
            path = directory;
        }
    }
    if (worst == DiskLevel::Sufficient) {
        return {};
    }
    const bool is_full = worst == DiskLevel::Full;
    const model::NodeProblem problem{
        is_full ? model::kDiskFullProblem : "disk-low",
        fmt::format(
            "The disk of {} is {}{}. Enlarge it, or delete files such as those of finished "
            "allocations.",
            path,
            is_full ? "nearly full" : "low on space or inodes",
            is_full && options.runs_tasks ? ", so the node gets no new allocations" : ""
        ),
        "nomad-lite system gc",
        is_full
    };
    return without_ignored({problem}, options);
}

MachineProblems check_volume_disks(const MachineCheckOptions& options) {
    std::vector<std::string> full;
    const std::vector<io::MountEntry> mounts = io::read_mount_table();
    for (const std::string& directory : options.volume_directories) {
        // A file server may have been mounted since the start, and a dead one would block.
        const io::MountEntry* mount = io::mount_of_path(mounts, directory);
        if ((mount == nullptr || !mount->has_server()) &&
            level_of_other_disk(options, directory) == DiskLevel::Full) {
            full.push_back(directory);
        }
    }
    if (full.empty()) {
        return {};
    }
    const std::string message = fmt::format(
        "The disk of the volumes in {} is nearly full, so their writes may fail. Enlarge it, or "
        "delete files from it.",
        fmt::join(full, ", ")
    );
    return {{"volume-disk-full", message, "df -h", true}};
}

static MachineProblems check_docker_disk(
    const MachineCheckOptions& options, const std::string& directory
) {
    const DiskLevel level = level_of_other_disk(options, directory);
    if (level == DiskLevel::Sufficient) {
        return {};
    }
    const bool is_full = level == DiskLevel::Full;
    return {
        {is_full ? "docker-disk-full" : "docker-disk-low",
         fmt::format(
             "Docker's disk, {}, is {}. Enlarge it, or delete unused images. Those of old "
             "versions go with `nomad-lite system gc`.",
             directory,
             is_full ? "nearly full, so pulls, builds and containers fail"
                     : "low on space or inodes"
         ),
         "sudo docker image prune",
         is_full}
    };
}

MachineProblems check_docker(const MachineCheckOptions& options, StringMap attributes) {
    MachineProblems out = check_docker_disk(options, attributes["driver.docker.image_dir"]);
    if (out.empty()) {
        out = check_docker_disk(options, attributes["driver.docker.root_dir"]);
    }
    if (attributes.contains("driver.docker.refuses_loopback_http")) {
        out.push_back(
            {"docker-registries",
             "Docker refuses plain HTTP on loopback, so it cannot get the images of `deploy`. Add "
             "\"127.0.0.0/8\" to insecure-registries in /etc/docker/daemon.json, and reload Docker."
            }
        );
    }
    return out;
}

FirewallListing list_firewall() {
    return {
        run_firewall_tool({"iptables-save", "-t", "filter"}).value_or(""),
        run_firewall_tool({"nft", "--terse", "list ruleset"}).value_or("")
    };
}

MachineProblems check_machine(const MachineCheckOptions& options) {
    MachineProblems out;
    if (::geteuid() == 0) {
        const FirewallListing listing = list_firewall();
        out = firewall_problems(listing, options.ports, options.bridge_name);
        if (auto flushed = options.runs_tasks ? check_docker_rules(listing) : std::nullopt) {
            out.push_back(std::move(*flushed));
        }
    }
    if (options.runs_tasks) {
        if (const auto supported = supervisor::check_kernel(); !supported) {
            out.push_back(
                {"kernel", fmt::format("Tasks cannot run: {}.", supported.error().message), "", true
                }
            );
        }
        check_noexec(options, out);
        check_cgroups(out);
        check_engines(out);
        check_bridge(options, out);
        check_resolver(out);
    }
    return without_ignored(std::move(out), options);
}

bool would_gain_from_crun() {
    return prefers_crun() && io::find_program("crun").empty() && !io::find_program("runc").empty();
}

std::string crun_install_command() {
    if (io::find_program("apt-get").empty()) {
        return package_install_command("crun");
    }
    // Ubuntu 22.04 has crun 0.17. The exec driver's tests pass with 1.8, and fail with 0.16.
    const char* const fallback = io::find_program("runc").empty() ? " | runc" : "";
    return fmt::format("sudo apt-get satisfy 'crun (>= 1.8){}'", fallback);
}

std::string package_install_command(std::string_view package) {
    for (const std::string_view command :
         {"apt-get install", "dnf install", "zypper install", "apk add", "pacman -S"}) {
        if (!io::find_program(command.substr(0, command.find(' '))).empty()) {
            return fmt::format("sudo {} {}", command, package);
        }
    }
    return "";
}

}  // namespace nl::drivers
