#include "agent/node/parts/node_setup.h"

#include "agent/agent_main.h"
#include "agent/config/client_options.h"
#include "base/in_progress.h"
#include "drivers/fingerprint/cpu.h"
#include "drivers/registry.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "io/mount_table.h"
#include "io/time_zones.h"
#include "jobspec/publish_options.h"
#include "model/allocation/volume_claim.h"
#include "server/runs/earlier_results.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

/// The scheduler pins items and tasks only to these, so they stay inside the parent cgroup's cores.
std::string usable_reservable_cores(const ClientConfig& c) {
    const std::string limit =
        drivers::parent_core_limit(c.cgroup_parent.value_or(drivers::kDefaultCgroupParent));
    const std::string given = c.reservable_cores.value_or("");
    if (limit.empty() || given.empty()) {
        return limit.empty() ? given : limit;
    }
    const std::vector<std::int64_t> allowed = drivers::parse_cpu_list(limit);
    std::vector<std::int64_t> cores = drivers::parse_cpu_list(given);
    std::erase_if(cores, [&](std::int64_t core) { return std::ranges::count(allowed, core) == 0; });
    return cores.empty() ? limit : drivers::format_cpu_list(cores);
}

model::Node make_node(const NodeSetup& setup) {
    const ClientConfig& c = setup.options.config;
    model::Node node;
    node.id = setup.identity.id;
    node.secret_id = setup.identity.secret;
    node.name = setup.options.name;
    node.datacenter = setup.options.datacenter;
    node.http_addr = setup.options.http_address;
    node.tls_enabled = setup.options.tls.has_value();
    node.node_class = c.node_class.value_or("");
    node.node_pool = c.node_pool.value_or("default");
    if (c.default_ineligible.value_or(false)) {
        // For an already registered node, the servers' value takes precedence.
        node.scheduling_eligibility = model::NodeEligibility::Ineligible;
    }
    node.node_max_allocs = std::max<std::int64_t>(0, c.node_max_allocs.value_or(0));
    // Defaults for Connect sidecars.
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
        if (!io::has_local_data(volume.path.value_or(""))) {
            node.attributes[model::portable_volume_attribute(name)] = "true";
        }
    }
    if (setup.rebooted) {
        node.attributes[model::kRebootedAtAttribute] =
            std::to_string(io::wall_now().unix_ns / seconds(1).ns);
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

constexpr const char* kKernelBootId = "/proc/sys/kernel/random/boot_id";
constexpr const char* kRecordedBootId = "/boot_id";

}  // namespace

void record_boot(const std::string& state_dir) {
    const std::string file = state_dir + kRecordedBootId;
    const auto boot = io::read_file(kKernelBootId);
    if (!boot || io::read_file(file).value_or("") == *boot) {
        return;
    }
    if (const auto kept = io::write_file_atomic(file, *boot); !kept) {
        io::log_warn("client", "{}", kept.error().message);
    }
}

bool was_rebooted(const std::string& state_dir) {
    const auto last = io::read_file(state_dir + kRecordedBootId);
    if (!last) {
        record_boot(state_dir);
        return false;
    }
    return io::read_file(kKernelBootId).value_or(*last) != *last;
}

drivers::HostOptions host_options(const NodeSetup& setup) {
    const ClientConfig& c = setup.options.config;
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
        .alloc_dir = setup.alloc_dir,
        .cpu_total_compute = c.cpu_total_compute.value_or(0),
        .memory_total_mb = c.memory_total_mb.value_or(0),
        .disk_total_mb = c.disk_total_mb.value_or(0),
        .disk_free_mb = c.disk_free_mb.value_or(0),
        .min_dynamic_port = c.min_dynamic_port.value_or(20000),
        .max_dynamic_port = c.max_dynamic_port.value_or(32000),
        .network_interface = c.network_interface.value_or(""),
        .version = setup.options.version,
        .own_version = kVersion,
        .revision = revision(),
        .advertise_address = setup.options.http_address,
        .network_speed = c.network_speed.value_or(0),
        .reserved_cores = c.reserved ? c.reserved->cores.value_or("") : "",
        .reservable_cores = usable_reservable_cores(c),
        .reserved_cpu_mhz = c.reserved ? c.reserved->cpu.value_or(0) : 0,
        .host_networks = std::move(networks),
        .use_smbios = !c.cpu_disable_dmidecode.value_or(false)
    };
}

client::NodeOptions node_options(const NodeSetup& setup, const env::BlobsLoaded& loaded) {
    const ClientConfig& c = setup.options.config;
    client::NodeOptions node;
    node.node = make_node(setup);
    node.node.attributes[std::string(protocol::kKeepsLogs)] = "true";
    node.region = setup.options.region;
    node.alloc_root = setup.alloc_dir;
    node.node.attributes[std::string(jobspec::kPublishOptionsAttribute)] = "true";
    node.node.attributes[server::kReusedOutputsAttribute] = "true";
    node.state_dir = setup.state_dir;
    for (const env::BlobRecord& record : loaded.records) {
        if (record.key == client::kMetaKey) {
            if (auto meta = decode<client::MetaRecord>(record.data)) {
                node.dynamic_meta = std::move(meta->dynamic);
            } else {
                io::log_warn(
                    "client", "failed to restore dynamic node metadata: {}", meta.error().message
                );
            }
        }
    }
    node.parent_cgroup = c.cgroup_parent.value_or(drivers::kDefaultCgroupParent);
    node.node.cgroup_parent = node.parent_cgroup;
    if (c.max_kill_timeout) {
        node.max_kill_timeout = *c.max_kill_timeout;
        node.limits_service_kill_timeout = true;
    }
    if (c.gc_max_allocs && *c.gc_max_allocs > 0) {
        node.gc_max_allocs = static_cast<std::size_t>(*c.gc_max_allocs);
    }
    node.gc_disk_usage_threshold = c.gc_disk_usage_threshold.value_or(node.gc_disk_usage_threshold);
    node.gc_inode_usage_threshold =
        c.gc_inode_usage_threshold.value_or(node.gc_inode_usage_threshold);
    if (c.gc_parallel_destroys && *c.gc_parallel_destroys > 0) {
        node.gc_parallel_destroys = static_cast<std::size_t>(*c.gc_parallel_destroys);
    }
    if (c.gc_interval && c.gc_interval->ns > 0) {
        node.gc_interval = *c.gc_interval;
    }
    read_user_rules(c.options, node.runner);
    read_template_rules(c.template_, node.runner);
    node.runner.rebooted = setup.rebooted;
    node.runner.crashing_allocs = ids_that_keep_crashing(WorkKind::Allocation);
    node.runner.vault = setup.options.vault;
    node.runner.host_env = task_host_environment(c.options);
    node.runner.shared_env = shared_host_environment(c.options, setup.options.strict);
    node.runner.zones = io::system_time_zones();
    node.runner.local_zone = io::local_time_zone();
    return node;
}

}  // namespace nl::agent
