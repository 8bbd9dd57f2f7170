#include "drivers/registry.h"

#include "drivers/builtin/raw_exec.h"
#include "io/clock.h"
#include "io/log.h"

#include <utility>

namespace nl::drivers {

/// Reads a driver's `plugin` block and adds the driver, if the node is to have it; defined in the
/// driver's own file. Errors: InvalidArgument.
using AddDriver = Result<void>(DriverSetup& setup);

AddDriver add_raw_exec, add_exec, add_exec2, add_java, add_http, add_static, add_wasm, add_qemu, add_docker,
    add_podman, add_containerd, add_volume_backup, add_user_driver, add_mock;

namespace {

constexpr AddDriver* kDrivers[] = {
    add_raw_exec,
    add_exec,
    add_exec2,
    add_java,
    add_http,
    add_static,
    add_wasm,
    add_qemu,
    add_docker,
    add_podman,
    add_containerd,
    add_volume_backup,
    add_user_driver,
    add_mock,
};

/// Read by the fingerprint.
bool is_device_plugin(const std::string& name) {
    return name == "devices" || name == "nomad-device-nvidia";
}

}  // namespace

Registry::Registry(RegistryOptions options, EventSink sink)
    : options_(std::move(options)), sink_(std::move(sink)), loop_({.name = "driver-health"}) {}

Registry::~Registry() {
    loop_.stop();
    network_.reset();
    // What waits for the supervisor's answers first, then its client, then those who use it.
    for (const auto& driver : all_) {
        driver->close();
    }
    if (supervised_) {
        supervised_->close();
    }
    all_.clear();
}

Result<std::unique_ptr<Registry>> Registry::open(RegistryOptions options, EventSink sink) {
    std::unique_ptr<Registry> self(new Registry(std::move(options), std::move(sink)));
    NL_TRY_VOID(self->add_drivers());
    self->loop_.start();
    self->loop_.run_at(io::now() + kHealthInterval, [raw = self.get()] { raw->look_again(); });
    return self;
}

Result<void> Registry::add_drivers() {
    NL_TRY(const bool use_cgroups, supervisor_uses_cgroups(options_.plugins));
    NL_TRY(
        supervised_,
        Supervised::open(
            {.directory = options_.state_dir + "/supervisor",
             .parent_cgroup = options_.parent_cgroup,
             .use_cgroups = use_cgroups,
             .core_mhz = options_.core_mhz},
            [this](client::DriverEvent event) { note(std::move(event)); }
        )
    );
    DriverSetup setup(options_, *supervised_, all_);
    for (AddDriver* add : kDrivers) {
        NL_TRY_VOID(add(setup));
    }
    supervised_->start_events();
    for (const auto& driver : all_) {
        if (setup.allows(driver->name())) {
            drivers_.emplace(driver->name(), driver.get());
        }
    }
    for (const auto& [name, config] : options_.plugins) {
        if (!setup.is_known_plugin(name) && !is_device_plugin(name)) {
            io::log_warn(
                "drivers", "ignoring the configuration of unknown plugin \"{}\"", name
            );
        }
    }
    options_.network.directory = options_.state_dir + "/network";
    network_ = std::make_unique<NetworkManager>(
        options_.network, setup.network_engine(), options_.on_network
    );
    return {};
}

void Registry::scale_item_weights(std::int64_t scale) {
    for (const auto& driver : all_) {
        driver->scale_item_weights(scale);
    }
}

client::Driver* Registry::find(std::string_view name) const {
    const auto at = drivers_.find(name);
    return at == drivers_.end() ? nullptr : at->second;
}

std::vector<std::string> Registry::names() const {
    std::vector<std::string> out;
    for (const auto& [name, driver] : drivers_) {
        out.push_back(name);
    }
    return out;
}

void Registry::note(client::DriverEvent event) {
    if (const auto* found = std::get_if<client::Fingerprinted>(&event.what)) {
        const std::scoped_lock lock(mutex_);
        const auto at = told_.find(found->driver);
        if (event.ticket.value == 0 && at != told_.end() && at->second == found->info) {
            return;
        }
        told_[found->driver] = found->info;
    }
    sink_(std::move(event));
}

void Registry::look_again() {
    for (const auto& [name, driver] : drivers_) {
        driver->fingerprint(Ticket{});
    }
    loop_.run_at(io::now() + kHealthInterval, [this] { look_again(); });
}

}  // namespace nl::drivers
