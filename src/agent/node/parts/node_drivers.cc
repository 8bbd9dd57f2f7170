#include "agent/node/parts/node_drivers.h"

#include "agent/config/client_options.h"
#include "drivers/fingerprint/declared_devices.h"
#include "drivers/logs/last_error.h"
#include "drivers/submitter/mount_watch.h"

#include <utility>

namespace nl::agent {

Result<void> NodeDrivers::open(drivers::NetworkManager::OnDone on_network) {
    const ClientConfig& c = setup_->options.config;
    drivers::RegistryOptions wanted{
        .state_dir = setup_->state_dir,
        .alloc_dir = setup_->alloc_dir,
        .options = c.options,
        .strict = setup_->options.strict,
        .chroot_env = c.chroot_env,
        .parent_cgroup = c.cgroup_parent.value_or(drivers::kDefaultCgroupParent),
        .host_env = host_environment(),
        .shared_env = shared_host_environment(c.options, setup_->options.strict),
        .config_paths = setup_->options.config_paths,
        .egress_deny_ports =
            artifact_options({}, setup_->options.http_address, false).egress_deny_ports,
        .dev = setup_->options.dev,
        .rebooted = setup_->rebooted,
        .network =
            {.cni_path = split_path(c.cni_path.value_or("")),
             .cni_config_dir = c.cni_config_dir.value_or("/opt/cni/config"),
             .bridge_name = c.bridge_network_name.value_or("nomad"),
             .bridge_subnet = c.bridge_network_subnet.value_or(std::string(kDefaultBridgeSubnet)),
             .bridge_subnet_ipv6 = c.bridge_network_subnet_ipv6.value_or(""),
             .bridge_hairpin = c.bridge_network_hairpin_mode.value_or(false),
             .bridge_routed = c.bridge_network_routed.value_or(false),
             .node_id = setup_->identity.id.str(),
             .resolver = [this](
                             const std::string& net_ns, const std::string& alloc
                         ) { return names_->resolver_for(net_ns, alloc); }},
        .on_network = std::move(on_network),
        .mounts = std::make_shared<drivers::MountWatch>(),
        .health = health_,
        .slurm_directory = setup_->options.data_dir + "/slurm"
    };
    const model::Node facts = drivers::fingerprint_host(host_options(*setup_));
    // Ports on an IPv6 address can only be mapped to allocations that have one too.
    const auto address = facts.attributes.find("unique.network.ip-address");
    if (!c.bridge_network_subnet_ipv6 && address != facts.attributes.end() &&
        address->second.contains(':')) {
        wanted.network.bridge_subnet_ipv6 = "fd6e:6f6d:6164::/64";
    }
    if (facts.node_resources && facts.node_resources->cpu &&
        facts.node_resources->cpu->total_cpu_cores > 0) {
        wanted.total_compute = facts.node_resources->cpu->cpu_shares;
        wanted.core_mhz = static_cast<double>(wanted.total_compute) /
                          static_cast<double>(facts.node_resources->cpu->total_cpu_cores);
    }
    for (const auto& [name, plugin] : setup_->options.plugins) {
        wanted.plugins.emplace(name, plugin.config);
    }
    const auto sink = [this](client::DriverEvent event) {
        auto* exited = std::get_if<client::Exited>(&event.what);
        if (exited != nullptr && !exited->result.succeeded()) {
            exited->last_error =
                drivers::last_error_of_task(setup_->alloc_dir, event.id.alloc, event.id.task);
        }
        loop_->feed(std::move(event));
    };
    NL_TRY(registry_, drivers::Registry::open(std::move(wanted), sink));
    return {};
}

void NodeDrivers::perform(const client::DriverCall& call) {
    if (client::Driver* driver = registry_->find(call.driver)) {
        const auto* start = std::get_if<client::CallStart>(&call.what);
        if (start != nullptr && !start->spec.assigned_devices.empty()) {
            const auto& plugins = setup_->options.plugins;
            const auto block = plugins.find("devices");
            client::TaskSpec task = start->spec;
            const auto added = drivers::add_declared_devices(
                block == plugins.end() ? ValueMap{} : block->second.config, task
            );
            if (!added) {
                loop_->feed(
                    client::DriverEvent{call.ticket, call.id, client::StartFailed{added.error()}}
                );
            } else if (relay_.concerns(task)) {
                start_by_relay(*driver, std::move(task), call.ticket);
            } else {
                driver->start(task, call.ticket);
            }
        } else if (start != nullptr && relay_.concerns(start->spec)) {
            start_by_relay(*driver, start->spec, call.ticket);
        } else {
            client::perform(*driver, call);
        }
        return;
    }
    // The driver is missing, so fail the call like a failed start.
    client::DriverEvent event{.ticket = call.ticket, .id = call.id, .what = client::CallDone{}};
    const Error missing{
        ErrorCode::NotFound, fmt::format("driver \"{}\" is not available on this node", call.driver)
    };
    if (std::holds_alternative<client::CallStart>(call.what)) {
        event.what = client::StartFailed{.error = missing, .recoverable = false};
    } else if (std::holds_alternative<client::CallRecover>(call.what)) {
        event.what = client::RecoverFailed{missing};
    }
    loop_->feed(std::move(event));
}

void NodeDrivers::start_by_relay(client::Driver& driver, client::TaskSpec task, Ticket ticket) {
    if (const auto pointed = relay_.point_to_relay(task); !pointed) {
        const bool may_pass = pointed.error().code == ErrorCode::Unavailable;
        loop_->feed(
            client::DriverEvent{ticket, task.id, client::StartFailed{pointed.error(), may_pass}}
        );
        return;
    }
    driver.start(task, ticket);
}

void NodeDrivers::note(const client::Fingerprinted& found) {
    const std::lock_guard lock(mutex_);
    std::erase(healthy_, found.driver);
    if (found.info.healthy) {
        healthy_.push_back(found.driver);
    }
    if (found.info.attributes.contains("driver.docker.root_dir")) {
        docker_attributes_ = found.info.attributes;
    }
}

StringMap NodeDrivers::docker_attributes() const {
    const std::lock_guard lock(mutex_);
    return docker_attributes_;
}

std::vector<std::string> NodeDrivers::healthy() const {
    const std::lock_guard lock(mutex_);
    return healthy_;
}

}  // namespace nl::agent
