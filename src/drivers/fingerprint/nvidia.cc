// Detects NVIDIA GPUs with NVML, which is loaded at run time if installed (see nvml.h for its API).
// For a partitioned (MIG) GPU, each instance is a device and the GPU itself is not.

#include "drivers/config.h"
#include "drivers/fingerprint/gpu_load.h"
#include "drivers/fingerprint/nvml_library.h"
#include "drivers/fingerprint/slow.h"
#include "io/files.h"
#include "io/program_lookup.h"
#include "io/spawn.h"

#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <sstream>
#include <utility>

namespace nl::drivers {
namespace {

/// An address in the process that has loaded the library.
enum class NvmlDevice : std::uint64_t {};
struct NvmlMemory {
    unsigned long long total, free, used;
};
struct NvmlUtilization {
    unsigned gpu, memory;
};
struct NvmlPci {
    char bus_id_legacy[16];
    unsigned domain, bus, device, pci_device_id, pci_subsystem_id;
    char bus_id[32];
};
constexpr unsigned kGraphicsClock = 0;
constexpr unsigned kMemoryClock = 2;
constexpr std::size_t kTextBytes = 96;
/// A GPU has at most seven instances. This caps the limit that the library reports.
constexpr unsigned kMaxInstances = 64;
/// Maps instances to device nodes, with lines such as "gpu0/gi1/ci0/access 12".
constexpr const char* kInstanceNodes = "/proc/driver/nvidia-caps/mig-minors";

struct NvidiaBlock {
    bool enabled{true};
    std::vector<std::string> ignored_gpu_ids;
    /// Ignored, because the node chooses when it scans the GPUs.
    std::string fingerprint_period;
    NL_FIELDS(NvidiaBlock, (1, enabled), (2, ignored_gpu_ids), (3, fingerprint_period))
};

class Nvml {
public:
    bool ready() const { return ready_; }
    /// Calls the NVML function `name`. Returns true if it exists and succeeds.
    template <class... Args>
    bool call(const char* name, Args... args) const {
        return status(name, args...) == 0;
    }
    /// Returns NVML's code, or nothing if the helper has failed.
    template <class... Args>
    std::optional<int> status(const char* name, Args... args) const {
        const std::optional<int> code = library_.call(name, {argument(args)...});
        has_helper_failed_ = has_helper_failed_ || !code;
        return code;
    }
    bool has_helper_failed() const { return has_helper_failed_; }
    /// An error that an application has caused gives neither of these codes.
    bool is_broken(NvmlDevice device) const {
        constexpr int kGpuIsLost = 15;
        constexpr int kResetRequired = 16;
        NvmlMemory memory{};
        const int code = status("nvmlDeviceGetMemoryInfo", device, &memory).value_or(0);
        return code == kGpuIsLost || code == kResetRequired;
    }
    std::string driver_version() const {
        char out[kTextBytes] = {};
        return call("nvmlSystemGetDriverVersion", &out, unsigned{sizeof out}) ? out : "";
    }
    std::string text(const char* function, NvmlDevice device) const {
        char out[kTextBytes] = {};
        return call(function, device, &out, unsigned{sizeof out}) ? out : "";
    }
    unsigned number(const char* function, NvmlDevice device) const {
        unsigned out = 0;
        return call(function, device, &out) ? out : 0;
    }
    unsigned clock(NvmlDevice device, unsigned which) const {
        unsigned out = 0;
        return call("nvmlDeviceGetMaxClockInfo", device, which, &out) ? out : 0;
    }

private:
    static NvmlArgument argument(unsigned number) { return {.value = number}; }
    static NvmlArgument argument(NvmlDevice device) {
        return {.value = std::to_underlying(device)};
    }
    static NvmlArgument argument(std::string_view text) { return {.text = text}; }
    template <class T>
    static NvmlArgument argument(T* result) {
        static_assert(sizeof(T) <= kNvmlBufferBytes);
        return {.result = result, .result_bytes = sizeof(T)};
    }

    NvmlLibrary library_;
    mutable bool has_helper_failed_ = false;
    bool ready_ = call("nvmlInit_v2");
};

/// An allocatable device: an entire GPU or one MIG instance.
struct Unit {
    NvmlDevice device;
    /// The physical GPU, which provides clock and bus data. Equals `device` unless it is
    /// partitioned.
    NvmlDevice card;
};

std::vector<Unit> units_of(const Nvml& nvml, NvmlDevice card) {
    unsigned partitioned = 0;
    unsigned pending = 0;
    if (!nvml.call("nvmlDeviceGetMigMode", card, &partitioned, &pending) || partitioned == 0) {
        return {Unit{card, card}};
    }
    std::vector<Unit> out;
    const unsigned count =
        std::min(nvml.number("nvmlDeviceGetMaxMigDeviceCount", card), kMaxInstances);
    for (unsigned i = 0; i < count; ++i) {
        NvmlDevice instance{};
        if (nvml.call("nvmlDeviceGetMigDeviceHandleByIndex", card, i, &instance)) {
            out.push_back({instance, card});
        }
    }
    return out;
}

model::Attribute amount(std::int64_t value, const char* unit) {
    model::Attribute out;
    out.int_ = value;
    out.unit = unit;
    return out;
}

model::Attribute words(const std::string& value) {
    model::Attribute out;
    out.string = value;
    return out;
}

/// Adds the attributes that all GPUs of a model share.
void add_attributes(const Nvml& nvml, const Unit& unit, model::NodeDeviceResource& group) {
    auto& out = group.attributes;
    NvmlMemory memory{};
    if (nvml.call("nvmlDeviceGetMemoryInfo", unit.device, &memory)) {
        out["memory"] = amount(static_cast<std::int64_t>(memory.total >> 20), "MiB");
    }
    NvmlMemory bar1{};
    if (nvml.call("nvmlDeviceGetBAR1MemoryInfo", unit.card, &bar1)) {
        out["bar1"] = amount(static_cast<std::int64_t>(bar1.total >> 20), "MiB");
    }
    if (const unsigned mw = nvml.number("nvmlDeviceGetPowerManagementLimit", unit.card); mw > 0) {
        out["power"] = amount(mw / 1000, "W");
    }
    if (const unsigned mhz = nvml.clock(unit.card, kGraphicsClock); mhz > 0) {
        out["cores_clock"] = amount(mhz, "MHz");
    }
    if (const unsigned mhz = nvml.clock(unit.card, kMemoryClock); mhz > 0) {
        out["memory_clock"] = amount(mhz, "MHz");
    }
    const unsigned lanes = nvml.number("nvmlDeviceGetMaxPcieLinkWidth", unit.card);
    const unsigned generation = nvml.number("nvmlDeviceGetMaxPcieLinkGeneration", unit.card);
    if (lanes > 0 && generation >= 3) {
        out["pci_bandwidth"] = amount(std::int64_t{lanes} * ((generation - 2) << 10), "MB/s");
    }
    for (const auto& [name, function] :
         {std::pair{"display_state", "nvmlDeviceGetDisplayMode"},
          std::pair{"persistence_mode", "nvmlDeviceGetPersistenceMode"}}) {
        unsigned state = 0;
        if (nvml.call(function, unit.card, &state)) {
            out[name] = words(std::to_string(state));
        }
    }
    out["driver_version"] = words(nvml.driver_version());
}

/// Adds the device nodes needed to use a MIG instance.
void add_instance_nodes(
    const Nvml& nvml, NvmlDevice instance, unsigned card, std::vector<std::string>& out
) {
    const unsigned gpu = nvml.number("nvmlDeviceGetGpuInstanceId", instance);
    const unsigned compute = nvml.number("nvmlDeviceGetComputeInstanceId", instance);
    const std::string wanted[] = {
        fmt::format("gpu{}/gi{}/access", card, gpu),
        fmt::format("gpu{}/gi{}/ci{}/access", card, gpu, compute)
    };
    std::istringstream in(io::read_file(kInstanceNodes).value_or(""));
    std::string name;
    std::string minor;
    while (in >> name >> minor) {
        if (std::ranges::find(wanted, name) != std::end(wanted)) {
            out.push_back("/dev/nvidia-caps/nvidia-cap" + minor);
        }
    }
}

/// Connects the scans with the starts of tasks, which run on other threads.
struct ScannedCards {
    std::mutex mutex;
    /// A task's variable may name other cards, which are its own business.
    std::set<std::string> ids;
    std::uint64_t missing_reports = 0;
};

ScannedCards& scanned_cards() {
    // It is never destroyed, because a scan may outlive main().
    static auto* const cards = new ScannedCards;
    return *cards;
}

Result<void> check_card_is_there(const Nvml& nvml, const std::string& uuid) {
    NvmlDevice device{};
    const std::optional<int> code =
        nvml.ready() ? nvml.status("nvmlDeviceGetHandleByUUID", std::string_view(uuid), &device)
                     : 1;
    const bool is_unreadable = nvml.has_helper_failed() || code == kNvmlMissing;
    if (is_unreadable || (code == 0 && !nvml.is_broken(device))) {
        return {};
    }
    const std::lock_guard lock(scanned_cards().mutex);
    if (!scanned_cards().ids.contains(uuid)) {
        return {};
    }
    ++scanned_cards().missing_reports;
    return fail(ErrorCode::Unavailable, "the GPU {} is missing or broken", uuid);
}

}  // namespace

std::uint64_t missing_card_reports() {
    const std::lock_guard lock(scanned_cards().mutex);
    return scanned_cards().missing_reports;
}

Result<CardScan> find_nvidia_devices(const ValueMap& block) {
    NL_TRY(
        const NvidiaBlock config, read_config<NvidiaBlock>("plugin \"nomad-device-nvidia\"", block)
    );
    std::map<std::string, model::NodeDeviceResource> by_name;
    CardScan out{.is_enabled = config.enabled, .ignored = config.ignored_gpu_ids};
    if (!config.enabled) {
        return out;
    }
    const Nvml nvml;
    unsigned count = 0;
    out.has_driver = nvml.ready() && nvml.call("nvmlDeviceGetCount_v2", &count);
    for (unsigned i = 0; i < count; ++i) {
        NvmlDevice card{};
        if (!nvml.call("nvmlDeviceGetHandleByIndex_v2", i, &card)) {
            continue;
        }
        for (const Unit& unit : units_of(nvml, card)) {
            const std::string uuid = nvml.text("nvmlDeviceGetUUID", unit.device);
            if (uuid.empty() ||
                std::ranges::find(config.ignored_gpu_ids, uuid) != config.ignored_gpu_ids.end()) {
                continue;
            }
            std::string name = nvml.text("nvmlDeviceGetName", unit.device);
            name = name.empty() ? "unknown" : name;
            model::NodeDeviceResource& group = by_name[name];
            if (group.instances.empty()) {
                group.vendor = "nvidia";
                group.type = "gpu";
                group.name = name;
                add_attributes(nvml, unit, group);
            }
            model::NodeDevice instance;
            instance.id = uuid;
            instance.healthy = !nvml.is_broken(unit.card);
            instance.health_description = instance.healthy ? "" : "its driver reports it as broken";
            NvmlPci pci{};
            if (nvml.call("nvmlDeviceGetPciInfo_v3", unit.card, &pci)) {
                instance.locality.ensure().pci_bus_id = pci.bus_id;
            }
            group.instances.push_back(std::move(instance));
        }
    }
    if (nvml.has_helper_failed()) {
        return fail(ErrorCode::Unavailable, "NVIDIA's management library has not responded");
    }
    const std::lock_guard lock(scanned_cards().mutex);
    for (auto& [name, group] : by_name) {
        for (const model::NodeDevice& card : group.instances) {
            scanned_cards().ids.insert(card.id);
        }
        out.devices.push_back(std::move(group));
    }
    return out;
}

GpuReader open_nvidia_reader() {
    return [nvml = std::make_shared<Nvml>()](const std::string& id) {
        protocol::CardStatus out{
            .id = id,
            .load_percent = model::kUnmeasured,
            .memory_bytes = model::kUnmeasured,
            .memory_total_bytes = model::kUnmeasured
        };
        NvmlDevice device{};
        if (!nvml->ready() ||
            !nvml->call("nvmlDeviceGetHandleByUUID", std::string_view(id), &device)) {
            return out;
        }
        if (NvmlUtilization load{}; nvml->call("nvmlDeviceGetUtilizationRates", device, &load)) {
            out.load_percent = std::min(load.gpu, 100U);
        }
        if (NvmlMemory memory{}; nvml->call("nvmlDeviceGetMemoryInfo", device, &memory)) {
            out.memory_bytes = static_cast<std::int64_t>(memory.used);
            out.memory_total_bytes = static_cast<std::int64_t>(memory.total);
        }
        return out;
    };
}

Result<std::vector<std::string>> nvidia_device_nodes(const std::string& cards) {
    std::vector<std::string> out;
    if (!cards.starts_with("GPU-") && !cards.starts_with("MIG-")) {
        return out;
    }
    const Nvml nvml;
    const auto add = [&](const std::string& node) {
        if (std::ranges::find(out, node) == out.end()) {
            out.push_back(node);
        }
    };
    for (std::size_t at = 0; at < cards.size();) {
        const std::size_t comma = std::min(cards.find(',', at), cards.size());
        const std::string uuid = cards.substr(at, comma - at);
        at = comma + 1;
        NL_TRY_VOID(check_card_is_there(nvml, uuid));
        NvmlDevice device{};
        if (!nvml.ready() ||
            !nvml.call("nvmlDeviceGetHandleByUUID", std::string_view(uuid), &device)) {
            continue;
        }
        NvmlDevice card = device;
        const bool is_instance = uuid.starts_with("MIG-");
        if (is_instance &&
            !nvml.call("nvmlDeviceGetDeviceHandleFromMigDeviceHandle", device, &card)) {
            continue;
        }
        unsigned number = 0;
        if (!nvml.call("nvmlDeviceGetMinorNumber", card, &number)) {
            continue;
        }
        add(fmt::format("/dev/nvidia{}", number));
        if (is_instance) {
            add_instance_nodes(nvml, device, number, out);
        }
    }
    // CUDA would create this device on first use with a setuid helper, which tasks cannot run.
    if (!out.empty() && ::access("/dev/nvidia-uvm", F_OK) != 0) {
        const std::string helper = io::find_program("nvidia-modprobe");
        if (const auto child =
                io::spawn_process(helper, {helper, "-u", "-c=0"}, {.close_other_fds = true})) {
            io::wait_for_child(*child);
        }
    }
    for (const char* shared : {"/dev/nvidiactl", "/dev/nvidia-uvm", "/dev/nvidia-uvm-tools"}) {
        if (!out.empty() && ::access(shared, F_OK) == 0) {
            out.emplace_back(shared);
        }
    }
    return out;
}

}  // namespace nl::drivers
