#include "install/purge.h"

#include "agent/stopped_agent.h"
#include "base/uuid.h"
#include "drivers/network/bridge_links.h"
#include "drivers/network/firewall.h"
#include "drivers/overlay/router.h"
#include "install/agent_files.h"
#include "install/first_config.h"
#include "install/service_user.h"
#include "install/task_processes.h"
#include "io/files.h"

#include <sys/mount.h>

#include <algorithm>
#include <filesystem>
#include <ranges>
#include <set>

namespace nl::install {
namespace {

/// Failures are ignored: what remains is harmless, and disappears at the next reboot.
void remove_bridge_network(const std::string& bridge) {
    static_cast<void>(drivers::remove_unused_bridge(bridge));
    if (io::exists("/sys/class/net/" + bridge)) {
        return;
    }
    // iptables does not delete a chain that has an administrator's rules or is still referenced.
    for (const char* tool : {"iptables", "ip6tables"}) {
        static_cast<void>(drivers::run_firewall_tool({tool, "-w", "-X", drivers::kAdminChain}));
    }
    if (io::exists("/run/firewalld")) {
        static_cast<void>(drivers::run_firewall_tool(
            {"firewall-cmd", "--zone=trusted", "--remove-interface=" + bridge}
        ));
    }
}

Result<void> purge_data(const Machine& machine) {
    std::error_code error;
    const std::string data = std::filesystem::canonical(machine.at(kInstalledData), error).string();
    if (error) {
        return {};
    }
    if (const auto agent = running_agent(data)) {
        return fail(
            ErrorCode::Internal,
            "an agent still uses {} (process {}): stop it first",
            data,
            agent->pid
        );
    }
    // Unmount first, or the deletion would descend into volumes and host directories.
    const std::vector<std::string> mounted = mount_points_below(data);
    for (const std::string& point : std::views::reverse(mounted)) {
        ::umount2(point.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW);
    }
    if (const auto left = mount_points_below(data); !left.empty()) {
        return fail(
            ErrorCode::Internal, "{} is still mounted, so {} was not deleted", left.front(), data
        );
    }
    NL_TRY(const auto names, io::list_directory(data));
    for (const std::string& name : names) {
        if (std::filesystem::remove_all(data + "/" + name, error); error) {
            return fail(
                ErrorCode::Internal, "cannot delete {}/{}: {}", data, name, error.message()
            );
        }
    }
    // The empty directory remains if it is a mount point.
    std::filesystem::remove(data, error);
    machine.report("Deleted the data in {}", data);
    return {};
}

}  // namespace

std::vector<std::string> volumes_in_data(const Machine& machine, const agent::Config& config) {
    const std::string data = machine.at(kInstalledData);
    const auto is_in_data = [&](const std::string& path) {
        std::error_code missing;
        const std::string real = std::filesystem::canonical(path, missing).string() + "/";
        return !missing &&
               real.starts_with(std::filesystem::canonical(data, missing).string() + "/") &&
               !missing;
    };
    std::vector<std::string> out;
    std::set<std::string> folders{data + "/host_volumes"};
    if (config.client) {
        folders.insert(config.client->host_volumes_dir.value_or(data + "/host_volumes"));
        for (const auto& [name, volume] : config.client->host_volume) {
            if (const std::string path = volume.path.value_or(""); is_in_data(path)) {
                out.push_back(fmt::format("{} ({})", name, path));
            }
        }
    }
    const auto names = agent::stored_volume_names(data);
    for (const std::string& directory : folders) {
        for (const std::string& id :
             io::list_directory(directory).value_or(std::vector<std::string>())) {
            if (const std::string path = directory + "/" + id; is_in_data(path)) {
                out.push_back(
                    fmt::format("{} ({})", names && names->contains(id) ? names->at(id) : id, path)
                );
            }
        }
    }
    return out;
}

Result<void> check_no_tasks(const Machine& machine) {
    NL_TRY(const auto running, task_processes(machine.at(kInstalledData) + "/alloc"));
    if (running.empty()) {
        return {};
    }
    return fail(
        ErrorCode::Internal,
        "tasks are still running on this node (process {} of allocation {}), so nothing "
        "was removed: stop their jobs, or run `nomad-lite node drain -self -enable`",
        running.front().pid,
        running.front().allocation.substr(0, 8)
    );
}

Result<void> purge(const Machine& machine, const agent::Config& config) {
    NL_TRY_VOID(check_no_tasks(machine));
    if (machine.has(std::string(kInstalledData) + "/client/private-network")) {
        NL_TRY_VOID(drivers::Router::remove());
    }
    NL_TRY_VOID(purge_data(machine));
    NL_TRY_VOID(has_generated_config(machine) ? machine.remove(kFirstConfig) : Result<void>());
    NL_TRY_VOID(machine.remove(kFirstConfig + std::string(".before")));
    NL_TRY_VOID(machine.remove(kTeamConfig));
    NL_TRY_VOID(machine.remove(kConfigDirectory));
    remove_service_user(machine);
    if (machine.is_real() && is_node(config)) {
        remove_bridge_network(config.client->bridge_network_name.value_or("nomad"));
    }
    return {};
}

}  // namespace nl::install
