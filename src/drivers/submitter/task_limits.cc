#include "drivers/submitter/task_limits.h"

#include "drivers/fingerprint/declared_devices.h"
#include "drivers/fingerprint/slow.h"
#include "drivers/processes/cgroup_controllers.h"
#include "drivers/programs/launcher.h"
#include "io/files.h"
#include "model/runs/submitter.h"
#include "model/runs/time_limit_file.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <numeric>

namespace nl::drivers {
namespace {

/// The exec driver has the same limit.
constexpr std::string_view kMemberProcessesMax = "8192";
/// If the machine runs out of memory, the kernel counts an item as larger by half of that memory.
/// It goes before a service, but a process that has filled the machine does not empty a whole
/// array.
constexpr std::int64_t kItemOomScoreAdj = 500;

void require_cgroup_setting(
    supervisor::SpawnSpec& spec, const std::string& file, std::string_view value
) {
    add_launcher_setting(spec, launcher::kCgroupSetting, fmt::format("{}={}", file, value));
}

/// Returns the files of NVIDIA's GPUs and of their partitions.
std::vector<std::string> nvidia_gpu_files() {
    std::vector<std::string> out;
    if (!io::exists("/dev/nvidiactl")) {
        return out;
    }
    for (const auto& [directory, prefix] :
         {std::pair("/dev/", "nvidia"), std::pair("/dev/nvidia-caps/", "nvidia-cap")}) {
        for (const std::string& name :
             io::list_directory(directory).value_or(std::vector<std::string>())) {
            if (name.substr(0, name.find_first_of("0123456789")) == prefix) {
                out.push_back(directory + name);
            }
        }
    }
    return out;
}

}  // namespace

void add_launcher_setting(
    supervisor::SpawnSpec& launcher, const char* name, std::string_view value
) {
    launcher.env.push_back(fmt::format("{}={}", name, value));
}

SubmitterLimits::SubmitterLimits(CgroupRoot root, const ValueMap& devices)
    : root_(std::move(root)),
      limits_memory_(root_.mode != CgroupMode::None && has_cgroup_controller("memory")),
      limits_devices_(
          root_.mode == CgroupMode::V2 ||
          (root_.mode == CgroupMode::V1 && has_cgroup_controller("devices"))
      ),
      // The node's fingerprint reports an invalid block.
      declared_gpu_files_(declared_gpu_files(devices).value_or(std::vector<std::string>())) {}

std::string SubmitterLimits::unenforced() const {
    std::vector<const char*> names;
    for (const auto& [name, is_enforced] :
         {std::pair("cores", !root_.cores.empty()),
          std::pair("memory", limits_memory_),
          std::pair("GPUs", limits_devices_)}) {
        if (!is_enforced) {
            names.push_back(name);
        }
    }
    return fmt::format("{}", fmt::join(names, ", "));
}

std::string SubmitterLimits::cgroup_of(const client::TaskId& id, std::string_view controller)
    const {
    const std::string mount =
        root_.mode == CgroupMode::V1 ? fmt::format("{}/{}", kCgroupMount, controller) : root_.mount;
    return mount + oci_cgroups_path(root_, id);
}

void SubmitterLimits::apply(
    const client::TaskSpec& task,
    const std::vector<std::string>& hidden_gpus,
    supervisor::SpawnSpec& launcher
) const {
    add_launcher_setting(
        launcher, launcher::kTimeLimitPath, task.logs_dir + "/../" + model::kTimeLimitFile
    );
    launcher.oom_score_adj = kItemOomScoreAdj;
    add_launcher_setting(launcher, launcher::kCores, fmt::format("{}", fmt::join(task.cores, " ")));
    // The supervisor ignores a failure to set this. On v1, no process could enter the cgroup then.
    if (root_.mode == CgroupMode::V2 && !root_.cores.empty() && !task.cores.empty()) {
        require_cgroup_setting(
            launcher,
            cgroup_of(task.id, "cpuset") + "/cpuset.cpus",
            fmt::format("{}", fmt::join(task.cores, ","))
        );
    }
    if (limits_memory_) {
        limit_memory(task, launcher);
    }
    if (model::is_member_namespace(task.namespace_) && root_.mode != CgroupMode::None &&
        has_cgroup_controller("pids")) {
        require_cgroup_setting(
            launcher, cgroup_of(task.id, "pids") + "/pids.max", kMemberProcessesMax
        );
        if (root_.mode == CgroupMode::V1) {
            launcher.cgroups.push_back(cgroup_of(task.id, "pids"));
        }
    }
    if (limits_devices_) {
        limit_gpus(task, hidden_gpus, launcher);
    }
}

StringMap SubmitterLimits::variables(
    const client::TaskSpec& task, const std::vector<std::string>& hidden_gpus
) const {
    StringMap out = task.env;
    const auto listed = task.env.find("NVIDIA_VISIBLE_DEVICES");
    const std::string cards = listed == task.env.end() ? "" : listed->second;
    // CUDA counts only the cards that a process can open, and many programs expect numbers.
    std::vector<std::size_t> numbers;
    std::vector<std::string> own =
        limits_devices_ ? nvidia_gpu_files() : std::vector<std::string>();
    for (const std::string& hidden : hidden_gpus) {
        std::erase(own, hidden);
    }
    const auto is_partition = [](const std::string& file) { return file.contains("nvidia-cap"); };
    if (!cards.contains("MIG-") && std::ranges::none_of(own, is_partition)) {
        numbers.resize(own.size());
        std::iota(numbers.begin(), numbers.end(), 0);
    }
    if (!numbers.empty()) {
        out[kCudaVariable] = fmt::format("{}", fmt::join(numbers, ","));
    } else if (!cards.empty() || task.devices.empty()) {
        // PyTorch obeys this variable for AMD's cards too, so it stays unset for a declared one.
        out.try_emplace(kCudaVariable, cards);
    }
    return out;
}

void SubmitterLimits::join(const client::TaskId& id, supervisor::SpawnSpec& process) const {
    for (const char* controller : {"memory", "devices", "pids", "blkio"}) {
        if (root_.mode == CgroupMode::V1 && io::exists(cgroup_of(id, controller))) {
            process.cgroups.push_back(cgroup_of(id, controller));
        }
    }
}

void SubmitterLimits::limit_memory(const client::TaskSpec& task, supervisor::SpawnSpec& launcher)
    const {
    const std::string cgroup = cgroup_of(task.id, "memory");
    const std::string bytes = std::to_string(std::max(task.memory_mb, task.memory_max_mb) << 20);
    add_launcher_setting(launcher, launcher::kOomEvents, oom_file(root_, task.id));
    if (root_.mode == CgroupMode::V2) {
        require_cgroup_setting(launcher, cgroup + "/memory.max", bytes);
        // A kernel that does not account for swap lacks this file.
        launcher.cgroup_settings.push_back(cgroup + "/memory.swap.max=0");
        return;
    }
    launcher.cgroups.push_back(cgroup);
    require_cgroup_setting(launcher, cgroup + "/memory.limit_in_bytes", bytes);
    require_cgroup_setting(launcher, cgroup + "/memory.swappiness", "0");
}

Result<std::vector<std::string>> SubmitterLimits::unassigned_gpu_files(const client::TaskSpec& task
) const {
    std::vector<std::string> files = nvidia_gpu_files();
    files.insert(files.end(), declared_gpu_files_.begin(), declared_gpu_files_.end());
    for (const client::TaskDevice& device : task.devices) {
        std::erase(files, device.host_path);
    }
    if (const auto cards = task.env.find("NVIDIA_VISIBLE_DEVICES"); cards != task.env.end()) {
        NL_TRY(const std::vector<std::string> own, nvidia_device_nodes(cards->second));
        for (const std::string& file : own) {
            std::erase(files, file);
        }
    }
    return files;
}

void SubmitterLimits::limit_gpus(
    const client::TaskSpec& task,
    const std::vector<std::string>& hidden_gpus,
    supervisor::SpawnSpec& launcher
) const {
    const std::string cgroup = cgroup_of(task.id, "devices");
    std::string numbers;
    for (const std::string& file : hidden_gpus) {
        struct stat device{};
        if (::stat(file.c_str(), &device) != 0 || !S_ISCHR(device.st_mode)) {
            continue;
        }
        const std::array number{major(device.st_rdev), minor(device.st_rdev)};
        numbers += fmt::format("{} ", fmt::join(number, " "));
        if (root_.mode == CgroupMode::V1) {
            require_cgroup_setting(
                launcher, cgroup + "/devices.deny", fmt::format("c {} rwm", fmt::join(number, ":"))
            );
        }
    }
    if (root_.mode == CgroupMode::V2) {
        add_launcher_setting(launcher, launcher::kCgroup, cgroup);
        add_launcher_setting(launcher, launcher::kDeniedDevices, numbers);
    } else if (!numbers.empty()) {
        launcher.cgroups.push_back(cgroup);
    }
}

}  // namespace nl::drivers
