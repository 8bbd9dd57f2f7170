#include "agent/node/parts/problem_monitor.h"

#include "agent/node/parts/node_setup.h"
#include "base/size_text.h"
#include "base/strings.h"
#include "drivers/diagnosis/docker_rules.h"
#include "drivers/fingerprint/declared_devices.h"
#include "io/clock.h"
#include "io/log.h"
#include "io/mount_table.h"

#include <linux/magic.h>
#include <sys/vfs.h>

#include <algorithm>
#include <array>

namespace nl::agent {
namespace {

constexpr Duration kFastCheckInterval = seconds(5);
constexpr Duration kSlowCheckInterval = minutes(1);

/// A file server that does not respond would block all checks.
bool is_network_directory(const std::string& directory) {
    // Only a path with a link needs statfs, which would wait for a dead server.
    const std::vector<io::MountEntry> mounts = io::read_mount_table();
    if (const auto* mount = io::mount_of_path(mounts, directory);
        mount != nullptr && mount->has_server()) {
        return true;
    }
    constexpr auto kTypes = std::to_array<std::uint32_t>(
        {NFS_SUPER_MAGIC,
         CIFS_SUPER_MAGIC,
         SMB2_SUPER_MAGIC,
         CEPH_SUPER_MAGIC,
         FUSE_SUPER_MAGIC,
         V9FS_MAGIC}
    );
    struct statfs disk{};
    return ::statfs(directory.c_str(), &disk) == 0 &&
           std::ranges::count(kTypes, static_cast<std::uint32_t>(disk.f_type)) > 0;
}

}  // namespace

Result<drivers::MachineCheckOptions> node_check_options(
    const ClientConfig& config, const std::string& data_dir
) {
    const drivers::HostOptions defaults;
    drivers::MachineCheckOptions out;
    out.runs_tasks = true;
    out.directories = {
        config.state_dir.value_or(data_dir), config.alloc_dir.value_or(data_dir + "/alloc")
    };
    out.volume_directories = {config.host_volumes_dir.value_or(data_dir + "/host_volumes")};
    for (const auto& [name, volume] : config.host_volume) {
        if (volume.path && !volume.read_only.value_or(false)) {
            out.volume_directories.push_back(*volume.path);
        }
    }
    std::erase_if(out.volume_directories, is_network_directory);
    out.ports = {
        {80, 80, "tcp", "published sites"},
        {443, 443, "tcp", "published sites"},
        {4649, 4649, "udp", "the private network"},
        {config.min_dynamic_port.value_or(defaults.min_dynamic_port),
         config.max_dynamic_port.value_or(defaults.max_dynamic_port),
         "tcp",
         "the dynamic ports of tasks"}
    };
    out.bridge_name = config.bridge_network_name.value_or("nomad");
    out.bridge_subnet = config.bridge_network_subnet.value_or(std::string(kDefaultBridgeSubnet));
    out.bridge_subnet_ipv6 = config.bridge_network_subnet_ipv6.value_or("");
    if (const auto size = config.options.find("disk.min_free"); size != config.options.end()) {
        out.min_free_bytes = parse_size(size->second);
        if (!out.min_free_bytes) {
            return fail(
                ErrorCode::InvalidArgument,
                "the client option disk.min_free must be a size such as \"5GB\", got \"{}\"",
                size->second
            );
        }
    }
    if (const auto names = config.options.find("doctor.ignore"); names != config.options.end()) {
        for (const std::string_view name : strings::split(names->second, ",")) {
            out.ignored.emplace_back(strings::trim(name));
        }
    }
    return out;
}

StringMap ProblemMonitor::initial_attributes() {
    remember(fast_checks());
    return model::problems_to_attributes(reported_);
}

void ProblemMonitor::start() {
    loop_.start();
    loop_.run_at(io::now() + kFastCheckInterval, [this] { check(); });
}

std::vector<model::NodeProblem> ProblemMonitor::fast_checks() const {
    const bool was_full = model::has_full_disk(model::problems_to_attributes(reported_));
    std::vector<model::NodeProblem> out = drivers::check_disks(options_.checks, was_full);
    std::vector<std::string> missing;
    const auto devices = drivers::configured_devices(options_.devices);
    for (const auto& group : devices.value_or(std::vector<model::NodeDeviceResource>{})) {
        for (const model::NodeDevice& device : group.instances) {
            if (!device.healthy) {
                missing.push_back(device.health_description);
            }
        }
    }
    if (!missing.empty()) {
        out.push_back(
            {"devices",
             fmt::format("Declared devices are unavailable: {}.", fmt::join(missing, ", "))}
        );
    }
    return out;
}

void ProblemMonitor::check() {
    std::vector<model::NodeProblem> problems = fast_checks();
    if (const auto repaired = options_.repair_network(); !repaired) {
        problems.push_back(
            {"bridge-rules",
             fmt::format("The bridge network cannot be restored: {}.", repaired.error().message),
             "",
             true}
        );
    }
    for (const auto& more :
         {options_.other_problems(),
          drivers::check_volume_disks(options_.checks),
          drivers::check_docker(options_.checks, options_.docker_attributes())}) {
        for (const model::NodeProblem& problem : more) {
            if (std::ranges::count(options_.checks.ignored, problem.name) == 0) {
                problems.push_back(problem);
            }
        }
    }
    if (io::now() >= slow_checks_due_) {
        slow_results_ = drivers::check_machine(options_.checks);
        // Its repair should show soon.
        const bool lacks_rules =
            std::ranges::count(
                slow_results_, drivers::kDockerRulesProblem, &model::NodeProblem::name
            ) > 0;
        slow_checks_due_ = io::now() + (lacks_rules ? kFastCheckInterval : kSlowCheckInterval);
    }
    problems.insert(problems.end(), slow_results_.begin(), slow_results_.end());
    if (problems != reported_) {
        remember(std::move(problems));
        options_.on_change(model::problems_to_attributes(reported_));
    }
    loop_.run_at(io::now() + kFastCheckInterval, [this] { check(); });
}

void ProblemMonitor::remember(std::vector<model::NodeProblem> problems) {
    for (const model::NodeProblem& problem : problems) {
        if (std::ranges::count(reported_, problem) == 0) {
            io::log_warn("client", "{}: {}", problem.name, problem.message);
        }
    }
    reported_ = std::move(problems);
}

}  // namespace nl::agent
