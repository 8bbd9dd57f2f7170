// What the node says of itself: the facts that were found on this machine, and what its
// configuration lays over them.
#include "agent/agent_main.h"
#include "agent/node/client_host_impl.h"
#include "drivers/fingerprint/cpu.h"
#include "drivers/fingerprint/slow.h"

#include <algorithm>
#include <utility>

namespace nl::agent {

drivers::HostOptions ClientHostImpl::host_options() const {
    const ClientConfig& c = options_.config;
    std::vector<drivers::HostNetwork> networks;
    for (const auto& [name, network] : c.host_network) {
        networks.push_back(
            {name,
             network.cidr.value_or(""),
             network.interface.value_or(""),
             network.reserved_ports.value_or("")}
        );
    }
    return {
        .alloc_dir = alloc_dir_,
        .cpu_total_compute = c.cpu_total_compute.value_or(0),
        .memory_total_mb = c.memory_total_mb.value_or(0),
        .disk_total_mb = c.disk_total_mb.value_or(0),
        .disk_free_mb = c.disk_free_mb.value_or(0),
        .min_dynamic_port = c.min_dynamic_port.value_or(20000),
        .max_dynamic_port = c.max_dynamic_port.value_or(32000),
        .network_interface = c.network_interface.value_or(""),
        .version = options_.version,
        .own_version = kVersion,
        .advertise_address = options_.http_address,
        .network_speed = c.network_speed.value_or(0),
        .reserved_cores = c.reserved ? c.reserved->cores.value_or("") : "",
        .reservable_cores = c.reservable_cores.value_or(""),
        .reserved_cpu_mhz = c.reserved ? c.reserved->cpu.value_or(0) : 0,
        .host_networks = std::move(networks)
    };
}

model::Node ClientHostImpl::facts() const {
    model::Node out = drivers::fingerprint_host(host_options());
    drivers_->network().add_facts(out);
    for (const auto& [key, value] : more_attributes_) {
        out.attributes.insert_or_assign(key, value);
    }
    for (const auto& [key, value] : vault_attributes_) {
        out.attributes.insert_or_assign(key, value);
    }
    if (publisher_) {
        out.attributes.merge(publisher_->attributes());
    }
    out.links = drivers::cloud_links(more_attributes_);
    if (!options_.config.nomad_service_discovery.value_or(true)) {
        out.attributes.insert_or_assign("nomad.service_discovery", "false");
    }
    auto& devices = out.node_resources.ensure().devices;
    devices = devices_;
    devices.insert(devices.end(), own_devices_.begin(), own_devices_.end());
    return out;
}

model::Node ClientHostImpl::make_node() const {
    const ClientConfig& c = options_.config;
    model::Node node;
    node.id = identity_.id;
    node.secret_id = identity_.secret;
    node.name = options_.name;
    node.datacenter = options_.datacenter;
    node.http_addr = options_.http_address;
    node.tls_enabled = options_.tls.has_value();
    node.node_class = c.node_class.value_or("");
    node.node_pool = c.node_pool.value_or("default");
    if (c.default_ineligible.value_or(false)) {
        // Of one that the servers know already they know better.
        node.scheduling_eligibility = model::NodeEligibility::Ineligible;
    }
    node.node_max_allocs = std::max<std::int64_t>(0, c.node_max_allocs.value_or(0));
    // What the sidecars of Connect are made with, unless the configuration says otherwise.
    node.meta = {
        {"connect.sidecar_image", "docker.io/envoyproxy/envoy:v${NOMAD_envoy_version}"},
        {"connect.gateway_image", "docker.io/envoyproxy/envoy:v${NOMAD_envoy_version}"},
        {"connect.log_level", "info"},
        {"connect.proxy_concurrency", "1"},
        {"connect.transparent_proxy.default_outbound_port", "15001"},
        {"connect.transparent_proxy.default_uid", "101"}
    };
    for (const auto& [key, value] : c.meta) {
        node.meta[key] = value;
    }
    for (const auto& [name, volume] : c.host_volume) {
        node.host_volumes[name] = {
            .name = name,
            .path = volume.path.value_or(""),
            .read_only = volume.read_only.value_or(false)
        };
    }
    auto& reserved = node.reserved_resources.ensure();
    reserved.cpu.ensure();
    reserved.memory.ensure();
    reserved.disk.ensure();
    reserved.networks.ensure();
    if (c.reserved) {
        reserved.cpu->cpu_shares = c.reserved->cpu.value_or(0);
        reserved.cpu->reserved_cpu_cores = drivers::parse_cpu_list(c.reserved->cores.value_or(""));
        reserved.memory->memory_mb = c.reserved->memory.value_or(0);
        reserved.disk->disk_mb = c.reserved->disk.value_or(0);
        reserved.networks->reserved_host_ports = c.reserved->reserved_ports.value_or("");
    }
    return node;
}

}  // namespace nl::agent
