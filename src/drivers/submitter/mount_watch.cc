#include "drivers/submitter/mount_watch.h"

#include "base/strings.h"
#include "drivers/oci/shim.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "io/spawn.h"
#include "model/node_mounts.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <thread>

namespace nl::drivers {
namespace {

constexpr std::size_t kRememberedMountsMax = 256;
/// Mounts that are merely present leave the other places to those that /etc/fstab or a job needs.
constexpr std::size_t kPresentMountsMax = 64;
constexpr Duration kMountProbeTimeout = seconds(10);

bool is_below_mount(const std::string& path, const std::string& point) {
    return (path + "/").starts_with(point + "/");
}

/// The system's, the engines' and the members' own mounts come and go without a fault.
bool is_team_storage(const io::MountEntry& mount, const std::string& own_directory) {
    constexpr std::array kSystemDirectories{
        "/proc",
        "/sys",
        "/dev",
        "/run",
        "/snap",
        "/var/lib/docker",
        "/var/lib/containers",
        "/var/lib/containerd"
    };
    const bool is_of_system = std::ranges::any_of(kSystemDirectories, [&](const char* directory) {
        return is_below_mount(mount.point, directory);
    });
    const bool is_of_member =
        mount.options.contains(",user_id=") && !mount.options.contains(",user_id=0,");
    const bool fits_attribute =
        mount.point.find_first_of(",\t\n") == std::string::npos && strings::is_utf8(mount.point);
    return mount.point != "/" && mount.type != "overlay" && !is_of_system && !is_of_member &&
           fits_attribute && !is_below_mount(mount.point, own_directory);
}

}  // namespace

void MountWatch::start(const std::string& state_dir, std::string own_directory) {
    const std::scoped_lock lock(mutex_);
    file_ = state_dir + "/mounts";
    prober_ = install_shim(state_dir + "/user").value_or("");
    own_directory_ = std::move(own_directory);
    inventory_ = decode<Inventory>(io::read_file(file_).value_or("")).value_or(Inventory{});
    read_table();
    // A later mount counts only if /etc/fstab or a job needs it, because it may be a passing one.
    for (const io::MountEntry& mount : table_) {
        remember(mount, kPresentMountsMax);
    }
    reported_ = lost_mounts();
}

void MountWatch::read_table() {
    table_ = io::read_mount_table();
    configured_ = io::configured_mount_points(false);
    std::erase_if(probes_, [this](const auto& entry) {
        return std::ranges::none_of(table_, [&](const io::MountEntry& mount) {
            return mount.id == entry.first && mount.point == entry.second.point &&
                   mount.has_server();
        });
    });
}

bool MountWatch::is_mounted(const std::string& point) const {
    return table_.empty() || std::ranges::count(table_, point, &io::MountEntry::point) > 0;
}

std::set<std::string> MountWatch::lost_mounts() const {
    std::set<std::string> out(inventory_.points.begin(), inventory_.points.end());
    std::erase_if(out, [this](const std::string& point) { return is_mounted(point); });
    return out;
}

bool MountWatch::is_automounted(const io::MountEntry& mount) const {
    return std::ranges::any_of(table_, [&](const io::MountEntry& other) {
        return other.type == "autofs" && is_below_mount(mount.point, other.point);
    });
}

void MountWatch::remember(const io::MountEntry& mount, std::size_t limit) {
    std::vector<std::string>& points = inventory_.points;
    if (std::ranges::count(points, mount.point) > 0 || !is_team_storage(mount, own_directory_) ||
        is_automounted(mount)) {
        return;
    }
    if (points.size() >= limit) {
        const auto stale = std::ranges::find_if(points, [this](const std::string& point) {
            return !is_mounted(point) && !configured_.contains(point);
        });
        if (stale == points.end()) {
            return;
        }
        points.erase(stale);
    }
    points.push_back(mount.point);
    save();
}

void MountWatch::save() const {
    if (const auto saved = io::write_file_atomic(file_, encode(inventory_)); !saved) {
        io::log_warn("client", "cannot record the node's mounts: {}", saved.error().message);
    }
}

void MountWatch::update(Probe& probe) {
    if (probe.responds.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
        probe.is_dead = !probe.responds.get();
    } else if (io::now() >= probe.started + kMountProbeTimeout) {
        probe.is_dead = true;
    }
}

MountWatch::Probe& MountWatch::probe(const io::MountEntry& mount) {
    Probe& out = probes_[mount.id];
    if (out.responds.valid()) {
        update(out);
        if (out.responds.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
            return out;
        }
    }
    // A thread that waits for a dead server in the kernel would keep the agent from exiting.
    std::packaged_task<bool()> ask([prober = prober_, point = mount.point] {
        constexpr int kNull = io::SpawnOptions::kDevNull;
        const auto child = io::spawn_process(
            prober,
            {"nomad-lite-shim", "probe", point},
            {.input = kNull, .output = kNull, .errors = kNull, .close_other_fds = true}
        );
        return !child || io::wait_for_child(*child) != 1;
    });
    out.point = mount.point;
    out.started = io::now();
    out.responds = ask.get_future().share();
    std::thread(std::move(ask)).detach();
    return out;
}

void MountWatch::refresh() {
    const std::scoped_lock lock(mutex_);
    if (file_.empty()) {
        return;
    }
    read_table();
    reported_ = lost_mounts();
    std::set<std::string> dead;
    for (const io::MountEntry& mount : table_) {
        if (configured_.contains(mount.point)) {
            remember(mount, kRememberedMountsMax);
        }
        if (!mount.has_server() || !is_team_storage(mount, own_directory_)) {
            continue;
        }
        // Regular requests would keep an automounted directory from expiring.
        const auto known = probes_.find(mount.id);
        const bool is_suspect = known != probes_.end() && known->second.is_dead;
        if ((is_suspect || !is_automounted(mount)) && probe(mount).is_dead) {
            dead.insert(mount.point);
        }
    }
    std::erase_if(needed_, [&](const std::string& point) {
        return is_mounted(point) && !dead.contains(point);
    });
}

void MountWatch::accept_loss(const std::string& revision) {
    const std::scoped_lock lock(mutex_);
    if (file_.empty() || revision != std::to_string(inventory_.revision)) {
        return;
    }
    std::erase_if(inventory_.points, [this](const std::string& point) {
        return !is_mounted(point);
    });
    ++inventory_.revision;
    save();
}

StringMap MountWatch::attributes() const {
    const std::scoped_lock lock(mutex_);
    const std::set<std::string> lost = lost_mounts();
    std::set<std::string> dead;
    std::set<std::string> needed;
    for (const auto& [id, one] : probes_) {
        if (one.is_dead) {
            dead.insert(one.point);
        }
    }
    for (const std::string& point : needed_) {
        if (lost.contains(point) || dead.contains(point)) {
            needed.insert(point);
        }
    }
    StringMap out{
        {model::kLostMountsAttribute, fmt::format("{}", fmt::join(lost, ","))},
        {model::kDeadMountsAttribute, fmt::format("{}", fmt::join(dead, ","))},
        {model::kNeededMountsAttribute, fmt::format("{}", fmt::join(needed, ","))},
        {model::kMountRevisionAttribute, lost.empty() ? "" : std::to_string(inventory_.revision)}
    };
    std::erase_if(out, [](const auto& entry) { return entry.second.empty(); });
    return out;
}

std::string MountWatch::loss_since_placement(bool is_restart) const {
    const std::scoped_lock lock(mutex_);
    for (const std::string& point : lost_mounts()) {
        if (configured_.contains(point) && (is_restart || !reported_.contains(point))) {
            return point + " is not mounted";
        }
    }
    return "";
}

std::string MountWatch::fault_of(const std::string& directory, const std::string& proof) {
    std::unique_lock lock(mutex_);
    if (file_.empty()) {
        return "";
    }
    read_table();
    const io::MountEntry* found = io::mount_of_path(table_, directory);
    if (found == nullptr) {
        return "";
    }
    const io::MountEntry mount = *found;
    for (const std::string& point : inventory_.points) {
        const bool is_uncovered =
            is_below_mount(directory, point) && point.size() > mount.point.size();
        if (is_uncovered && (configured_.contains(point) || is_below_mount(proof, point))) {
            needed_.insert(point);
            return point + " is not mounted";
        }
    }
    if (is_below_mount(proof, mount.point)) {
        remember(mount, kRememberedMountsMax);
    }
    if (!mount.has_server() || !is_team_storage(mount, own_directory_)) {
        return "";
    }
    Probe asked = probe(mount);
    lock.unlock();
    const Duration left = std::max(asked.started + kMountProbeTimeout - io::now(), Duration{});
    const bool responds =
        asked.responds.wait_for(std::chrono::nanoseconds(left.ns)) == std::future_status::ready &&
        asked.responds.get();
    lock.lock();
    if (const auto known = probes_.find(mount.id); known != probes_.end()) {
        known->second.is_dead = !responds;
    }
    if (!responds) {
        needed_.insert(mount.point);
    }
    return responds ? "" : mount.point + " does not respond";
}

}  // namespace nl::drivers
