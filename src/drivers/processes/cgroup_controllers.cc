#include "drivers/processes/cgroup_controllers.h"

#include "base/strings.h"
#include "drivers/oci/oci_spec.h"
#include "io/files.h"

#include <algorithm>

namespace nl::drivers {

bool has_cgroup_controller(const std::string& name, const std::string& mount) {
    if (const auto unified = io::read_file(mount + "/cgroup.controllers")) {
        return std::ranges::count(strings::split(strings::trim(*unified), " "), name) > 0;
    }
    return io::exists(mount + "/" + name + "/cgroup.procs");
}

bool has_oom_kill(const std::string& file) {
    const std::string text = io::read_file(file).value_or("");
    return text.contains("oom_kill ") && !text.contains("oom_kill 0");
}

std::string oom_file_of_container(std::int64_t pid, const std::string& container) {
    const std::string text = io::read_file(fmt::format("/proc/{}/cgroup", pid)).value_or("");
    std::string out;
    for (const std::string_view line : strings::split(text, "\n")) {
        const auto fields = strings::split(line, ":", 3);
        // The engine may run on another machine, or in another PID namespace.
        if (fields.size() != 3 || !fields[2].contains(container)) {
            continue;
        }
        if (fields[1] == "memory") {
            return fmt::format("/sys/fs/cgroup/memory{}/memory.oom_control", fields[2]);
        }
        if (fields[1].empty()) {
            out = fmt::format("/sys/fs/cgroup{}/memory.events", fields[2]);
        }
    }
    return out;
}

std::int64_t cpu_weight_of_shares(std::int64_t shares) {
    constexpr std::int64_t kLowest = 2;
    constexpr std::int64_t kHighest = 262144;
    return 1 + (std::clamp(shares, kLowest, kHighest) - kLowest) * 9999 / (kHighest - kLowest);
}

void fit_to_controllers(OciInput& container, const std::string& mount) {
    if (!has_cgroup_controller("cpu", mount)) {
        return;  // The runtime may see cgroups that are hidden from the agent.
    }
    if (!has_cgroup_controller("memory", mount)) {
        container.memory_mb = 0;
        container.memory_soft_mb = 0;
    }
    if (!has_cgroup_controller("pids", mount)) {
        container.pids_max = 0;
    }
    if (io::exists(mount + "/cgroup.controllers")) {
        container.cpu_weight = cpu_weight_of_shares(container.cpu_shares);
    }
}

}  // namespace nl::drivers
