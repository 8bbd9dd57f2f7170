#include "sched/feasible/feasible.h"

#include "model/allocation/event_cause.h"
#include "model/allocation/instance_data.h"
#include "model/csi_use.h"
#include "model/host_volume.h"
#include "model/runs/submitter.h"
#include "overlay/callers.h"
#include "overlay/jobs.h"
#include "routing/network.h"
#include "sched/assign/devices.h"
#include "sched/feasible/candidates.h"
#include "sched/feasible/docker_volume_nodes.h"
#include "sched/feasible/operators.h"
#include "state/apply/applied_level.h"
#include "state/queries/csi.h"
#include "state/queries/instances.h"
#include "state/queries/network_callers.h"
#include "state/queries/trusted_nodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <set>

namespace nl::sched {
namespace {

std::int64_t parse_limit(std::string_view text) {
    std::int64_t limit = 1;
    std::from_chars(text.data(), text.data() + text.size(), limit);
    return std::max<std::int64_t>(limit, 1);
}

bool driver_is_healthy(const model::Node& node, const std::string& driver) {
    if (const auto at = node.drivers.find(driver); at != node.drivers.end()) {
        return at->second.detected && at->second.healthy;
    }
    const auto at = node.attributes.find("driver." + driver);
    return at != node.attributes.end() && (at->second == "1" || at->second == "true");
}

bool has_host_network(const model::Node& node, std::string_view name) {
    if (node.host_networks.contains(name)) {
        return true;
    }
    return node.node_resources &&
           std::ranges::any_of(node.node_resources->node_networks, [&](const auto& network) {
               return std::ranges::count(
                          network.addresses, name, &model::NodeNetworkAddress::alias
                      ) > 0;
           });
}

/// Whether the node has what a group's network of that mode is made with. Every node has a network
/// of its own.
bool has_network(const model::Node& node, const std::string& mode) {
    if (mode != "bridge" && !mode.starts_with("cni/")) {
        return true;
    }
    return node.node_resources &&
           std::ranges::count(
               node.node_resources->node_networks, mode, &model::NodeNetworkResource::mode
           ) > 0;
}

/// A volume that only one allocation may write to.
bool is_single_writer(std::string_view access_mode) {
    return access_mode == "single-node-writer" || access_mode == "multi-node-single-writer" ||
           access_mode == "single-node-single-writer";
}

bool can_be_written(const model::CSIVolume& volume) {
    if (!volume.access_mode.empty()) {
        return !model::is_csi_read_only(volume.access_mode);
    }
    return std::ranges::any_of(volume.requested_capabilities, [](const auto& capability) {
        return !model::is_csi_read_only(capability.access_mode);
    });
}

/// A volume that was made through the API must be ready and offer what is asked for. While it is
/// being moved, two nodes list it.
bool is_usable(
    const model::HostVolume* volume, const model::Node& node, const model::VolumeRequest& request
) {
    const auto offers = [&](const model::HostVolumeCapability& c) {
        return (request.access_mode.empty() || c.access_mode == request.access_mode) &&
               (request.attachment_mode.empty() || c.attachment_mode == request.attachment_mode);
    };
    return volume != nullptr && volume->state == "ready" && volume->node_id == node.id.str() &&
           (volume->requested_capabilities.empty() ||
            std::ranges::any_of(volume->requested_capabilities, offers));
}

std::string claim_reason(const state::ClaimedVolume& volume) {
    return fmt::format(
        "volume \"{}\" {} \"{}\"",
        volume.claim->volume_name,
        model::kVolumeClaimedPhrase,
        volume.node_name
    );
}

void add_csi_volumes(
    const state::Snapshot& snapshot,
    std::string_view ns,
    const model::TaskGroup& group,
    std::uint32_t name_index,
    CsiVolumes& to
) {
    for (const auto& [id, request] : model::csi_requests(group, name_index)) {
        if (const model::CSIVolume* volume = snapshot.csi_volume(ns, id)) {
            to.insert(volume);
        }
    }
}

/// Every segment the topology names holds on the node.
bool is_within(const model::CSITopology& topology, const model::CSITopology& node) {
    return std::ranges::all_of(topology.segments, [&](const auto& segment) {
        const auto at = node.segments.find(segment.first);
        return at != node.segments.end() && at->second == segment.second;
    });
}

}  // namespace

Feasibility::Feasibility(
    const model::Job& job,
    const model::TaskGroup& group,
    const state::Snapshot& snapshot,
    RegexCache& regexes
)
    : job_(job), group_(group), snapshot_(snapshot), regexes_(regexes) {
    if (const auto nodes = docker_volume_nodes(snapshot, job, group)) {
        Rule& rule = unique_.emplace_back();
        rule.constraint.l_target = "${node.unique.id}";
        rule.constraint.operand = "set_contains_any";
        rule.constraint.r_target = fmt::format("{}", fmt::join(*nodes, ","));
        rule.text = "the job's data is not in this node's Docker volume";
    }
    if (model::is_member_namespace(job.namespace_)) {
        Rule& rule = unique_.emplace_back();
        rule.constraint.l_target = "${node.unique.id}";
        rule.constraint.operand = "set_contains_any";
        for (const model::Node& node : snapshot.nodes()) {
            rule.constraint.r_target +=
                state::is_trusted_node(snapshot, node.id) ? node.id.str() + "," : "";
        }
        rule.text = "the node is not trusted with members' jobs";
    }
    // A group that needs the network for its own services has a constraint already.
    if (!state::services_called_by(snapshot, job, group).services.empty() &&
        !overlay::requires_network(group)) {
        Rule& rule = rules_.emplace_back();
        rule.constraint.l_target = fmt::format("${{attr.{}}}", overlay::kReadyAttribute);
        rule.constraint.operand = "is_set";
        rule.text = overlay::kOutsideNetworkPhrase;
    }
    add(job.constraints, nullptr);
    add(group.constraints, &group);
    for (const model::Task& task : group.tasks) {
        add(task.constraints, &group);
        if (std::ranges::find(drivers_, task.driver) == drivers_.end()) {
            drivers_.push_back(task.driver);
        }
    }
    for (const auto& [name, request] : group.volumes) {
        has_claims_ |= request.type == "csi" || request.sticky || model::is_only_writer(request) ||
                       !snapshot.host_volumes().empty();
    }
    if (group.volumes.empty()) {
        return;
    }
    claimed_ = state::claimed_volumes(snapshot, job, group);
    has_claims_ |= !claimed_.empty();
    for (const state::ClaimedVolume& volume : claimed_) {
        const auto alloc = Uuid::parse(volume.claim->alloc_id);
        if (alloc && std::ranges::any_of(group.volumes, [&](const auto& entry) {
                return entry.second.sticky && entry.second.source == volume.claim->volume_name;
            })) {
            sticky_volumes_.push_back({volume.node_id, *alloc, claim_reason(volume)});
        }
    }
}

void Feasibility::add(
    const std::vector<model::Constraint>& constraints, const model::TaskGroup* group
) {
    for (const model::Constraint& c : constraints) {
        if (c.operand == "distinct_hosts") {
            const bool on = c.r_target != "false";
            (group == nullptr ? distinct_hosts_of_job_ : distinct_hosts_of_group_) |= on;
            continue;
        }
        if (c.operand == "distinct_property") {
            distinct_properties_.push_back(
                {c.l_target, parse_limit(c.r_target), group == nullptr ? "" : group->name}
            );
            continue;
        }
        Rule rule{c, fmt::format("{} {} {}", c.l_target, c.operand, c.r_target)};
        while (rule.text.ends_with(' ')) {
            rule.text.pop_back();
        }
        const bool unique = is_unique_target(c.l_target) || is_unique_target(c.r_target);
        (unique ? unique_ : rules_).push_back(std::move(rule));
    }
}

bool Feasibility::passes(const Rule& rule, const model::Node& node) {
    std::string left;
    std::string right;
    const model::Constraint& c = rule.constraint;
    return holds(
        c.operand,
        resolve_target(c.l_target, node, left),
        resolve_target(c.r_target, node, right),
        regexes_
    );
}

const std::string* Feasibility::reason(std::string text) {
    const auto at = std::ranges::find(reasons_, text);
    if (at != reasons_.end()) {
        return &*at;
    }
    reasons_.push_back(std::move(text));
    return &reasons_.back();
}

const std::string* Feasibility::check(const model::Node& node) {
    const std::string* why = check_scope(node);
    why = why != nullptr ? why : check_class(node);
    return why != nullptr ? why : check_node(node);
}

const std::string* Feasibility::check_scope(const model::Node& node) {
    return in_pool(job_, node.node_pool) && in_datacenters(job_, node.datacenter)
               ? nullptr
               : reason("not in the node pool and datacenters of this job version");
}

const std::string* Feasibility::check_class(const model::Node& node) {
    for (const Rule& rule : rules_) {
        if (!passes(rule, node)) {
            return &rule.text;
        }
    }
    for (const std::string& driver : drivers_) {
        if (!driver_is_healthy(node, driver)) {
            return reason("missing drivers");
        }
    }
    for (const auto& [name, request] : group_.volumes) {
        if (request.type != "host" || request.per_alloc) {
            continue;
        }
        const auto at = node.host_volumes.find(request.source);
        if (at == node.host_volumes.end() || (at->second.read_only && !request.read_only)) {
            return reason("missing compatible host volumes");
        }
    }
    for (const model::NetworkResource& network : group_.networks) {
        if (!has_network(node, network.mode)) {
            return reason("missing network");
        }
        for (const auto* ports : {&network.reserved_ports, &network.dynamic_ports}) {
            for (const model::Port& port : *ports) {
                // One that may differ within a class is looked for when ports are given.
                if (port.host_network.empty() || port.host_network == "default" ||
                    is_unique_target(port.host_network) || routing::parse_ip(port.host_network)) {
                    continue;
                }
                std::string scratch;
                const auto name = resolve_target(port.host_network, node, scratch);
                if (!name || !has_host_network(node, *name)) {
                    return reason(fmt::format(
                        "missing host network \"{}\" for port \"{}\"", port.host_network, port.label
                    ));
                }
            }
        }
    }
    for (const model::Task& task : group_.tasks) {
        if (!task.resources) {
            continue;
        }
        for (const auto& request : task.resources->devices) {
            const bool found =
                node.node_resources &&
                std::ranges::any_of(node.node_resources->devices, [&](const auto& device) {
                    return device_matches(device, request, regexes_);
                });
            if (!found) {
                return reason("missing devices");
            }
        }
    }
    return nullptr;
}

const std::string* Feasibility::check_node(const model::Node& node) {
    for (const Rule& rule : unique_) {
        if (!passes(rule, node)) {
            return &rule.text;
        }
    }
    if (!has_claims_) {
        return nullptr;
    }
    for (const auto& [name, request] : group_.volumes) {
        if (request.per_alloc) {
            continue;
        }
        const std::string* why = request.type == "csi"
                                     ? check_csi_volume(node, request, request.source)
                                     : check_host_volume(node, request, request.source);
        if (why != nullptr) {
            return why;
        }
    }
    return nullptr;
}

const std::string* Feasibility::check_index(const model::Node& node, std::uint32_t name_index) {
    for (const auto& [name, request] : group_.volumes) {
        if (!request.per_alloc) {
            continue;
        }
        const std::string source = model::volume_source(request, name_index);
        const std::string* why = request.type == "csi" ? check_csi_volume(node, request, source)
                                                       : check_host_volume(node, request, source);
        if (why != nullptr) {
            return why;
        }
    }
    return nullptr;
}

const std::string* Feasibility::check_host_volume(
    const model::Node& node, const model::VolumeRequest& request, const std::string& source
) {
    const auto at = node.host_volumes.find(source);
    if (at == node.host_volumes.end() || (at->second.read_only && !request.read_only)) {
        return reason("missing compatible host volumes");
    }
    if (model::stores_instance_data(job_, group_, request)) {
        if (const std::string* why = check_claim(node, source)) {
            return why;
        }
    }
    const bool is_dynamic = !at->second.id.empty();
    // Until an upgrade is final, a static volume has no claim to make it sticky.
    if (is_dynamic
            ? !is_usable(snapshot_.host_volume(job_.namespace_, at->second.id), node, request)
            : request.sticky &&
                  state::feature_level(snapshot_.tables()) < state::kStaticClaimsLevel) {
        return reason("missing compatible host volumes");
    }
    if (request.read_only) {
        return nullptr;
    }
    const bool excludes_others =
        is_dynamic ? is_single_writer(request.access_mode) : model::is_only_writer(request);
    // Writers of the same job are the placer's concern, which knows what the plan stops.
    for (const state::AllocView alloc : snapshot_.allocs_of_node(node.id)) {
        if (!alloc.holds_resources() ||
            (alloc.job_id() == job_.id && alloc.namespace_() == job_.namespace_)) {
            continue;
        }
        for (const auto& [name, other] : alloc.group().volumes) {
            if (model::writes_host_volume(other) &&
                (excludes_others || model::is_only_writer(other)) &&
                model::volume_source(other, alloc.name_index()) == source) {
                return reason("missing compatible host volumes");
            }
        }
    }
    return nullptr;
}

const std::string* Feasibility::check_claim(const model::Node& node, const std::string& source) {
    const auto here = node.host_volumes.find(source);
    const state::ClaimedVolume* elsewhere = nullptr;
    for (const state::ClaimedVolume& volume : claimed_) {
        const model::TaskGroupHostVolumeClaim& claim = *volume.claim;
        if (here == node.host_volumes.end() || claim.volume_name != source) {
            continue;
        }
        if (claim.node_id.empty() ? claim.volume_id == here->second.id
                                  : volume.node_id == node.id) {
            return nullptr;
        }
        elsewhere = &volume;
    }
    return elsewhere == nullptr ? nullptr : reason(claim_reason(*elsewhere));
}

bool Feasibility::is_pinned_by_disk(const state::StickyDisk& disk, std::uint32_t name_index) {
    if (!model::has_sticky_disk(group_) || model::migrates_disk(group_)) {
        return false;
    }
    const model::Node* node = snapshot_.node(disk.node_id);
    const auto owner = snapshot_.alloc(disk.owner);
    if (node == nullptr || node->drain_strategy) {
        return false;
    }
    const bool was_drained = node->scheduling_eligibility == model::NodeEligibility::Ineligible &&
                             node->last_drain && node->last_drain->status == "complete" && owner &&
                             owner->details().desired_transition.migrate.value_or(false);
    if (was_drained ||
        (owner && owner->details().desired_transition.abandon_disk.value_or(false))) {
        return false;
    }
    // If the successor has to wait for the node's return anyway, it may as well keep its data.
    const bool is_awaited = node->status == model::NodeStatus::Ready ||
                            (node->status == model::NodeStatus::Disconnected && owner &&
                             state::needs_confirmed_stop(*owner));
    return is_awaited && check(*node) == nullptr && check_index(*node, name_index) == nullptr;
}

CsiVolumes Feasibility::csi_volumes(std::uint32_t name_index) const {
    CsiVolumes out;
    add_csi_volumes(snapshot_, job_.namespace_, group_, name_index, out);
    return out;
}

const std::string* Feasibility::check_csi_limits(
    const model::Node& node, std::uint32_t name_index, const CsiVolumes& planned
) {
    return check_csi_room(node, csi_volumes(name_index), planned);
}

const std::string* Feasibility::check_csi_room(
    const model::Node& node, const CsiVolumes& wanted, CsiVolumes present
) {
    const auto limit_of = [&](const model::CSIVolume* volume) -> std::int64_t {
        const auto plugin = node.csi_node_plugins.find(volume->plugin_id);
        return plugin != node.csi_node_plugins.end() && plugin->second.node_info
                   ? plugin->second.node_info->max_volumes
                   : 0;
    };
    if (std::ranges::none_of(wanted, [&](const auto* volume) { return limit_of(volume) > 0; })) {
        return nullptr;
    }
    for (const state::AllocView alloc : snapshot_.allocs_of_node(node.id)) {
        if (alloc.holds_resources()) {
            add_csi_volumes(
                snapshot_, alloc.namespace_(), alloc.group(), alloc.name_index(), present
            );
        }
    }
    present.insert(wanted.begin(), wanted.end());
    // By name, because the order of the pointers differs between runs.
    std::set<std::string_view> full;
    for (const model::CSIVolume* volume : wanted) {
        if (limit_of(volume) > 0 &&
            std::ranges::count(present, volume->plugin_id, &model::CSIVolume::plugin_id) >
                limit_of(volume)) {
            full.insert(volume->plugin_id);
        }
    }
    return full.empty() ? nullptr
                        : reason(fmt::format(
                              "CSI plugin {} has the maximum number of volumes on client {}",
                              *full.begin(),
                              node.id.str()
                          ));
}

bool Feasibility::is_controlled(const model::CSIVolume& volume) {
    const auto [at, is_new] = controllers_.try_emplace(volume.id);
    if (is_new) {
        at->second = !state::needs_controller(snapshot_, volume) ||
                     !state::csi_controllers(snapshot_, volume.plugin_id).empty();
    }
    return at->second;
}

const std::string* Feasibility::check_csi_volume(
    const model::Node& node, const model::VolumeRequest& request, const std::string& source
) {
    const model::CSIVolume* volume = snapshot_.csi_volume(job_.namespace_, source);
    if (volume == nullptr || volume->plugin_id.empty()) {
        return reason(fmt::format("missing CSI volume(s) {}", source));
    }
    const std::string& plugin = volume->plugin_id;
    const auto at = node.csi_node_plugins.find(plugin);
    if (at == node.csi_node_plugins.end()) {
        return reason(fmt::format("CSI plugin {} is missing from client {}", plugin, node.id.str())
        );
    }
    if (!at->second.healthy) {
        return reason(fmt::format("CSI plugin {} is unhealthy on client {}", plugin, node.id.str())
        );
    }
    const model::CSINodeInfo* info = at->second.node_info.get();
    if (const std::string* why = check_csi_room(node, {volume}, {})) {
        return why;
    }
    if (!volume->topologies.empty()) {
        const model::CSITopology* here =
            info == nullptr ? nullptr : info->accessible_topology.get();
        if (here == nullptr || std::ranges::none_of(volume->topologies, [&](const auto& topology) {
                return is_within(topology, *here);
            })) {
            return reason("did not meet topology requirement");
        }
    }
    const bool schedulable = is_controlled(*volume);
    if (request.read_only) {
        return schedulable
                   ? nullptr
                   : reason(fmt::format(
                         "CSI volume {} is unschedulable or has exhausted its available reader "
                         "claims",
                         source
                     ));
    }
    if (!schedulable || !can_be_written(*volume)) {
        return reason(fmt::format("CSI volume {} is unschedulable or is read-only", source));
    }
    const std::string_view mode =
        volume->access_mode.empty() ? std::string_view(request.access_mode) : volume->access_mode;
    // A claim of the same job, or one that is being released, is waited for on the node.
    const auto keeps_out = [&](const model::CSIClaim& claim) {
        const auto alloc = claim.read_only ? std::nullopt : snapshot_.alloc(claim.alloc_id);
        return alloc && alloc->holds_resources() && claim.job_id != job_.id;
    };
    const bool taken =
        is_single_writer(mode) && std::ranges::any_of(volume->kept.claims, keeps_out);
    return taken ? reason(fmt::format(
                       "CSI volume {} has exhausted its available writer claims", source
                   ))
                 : nullptr;
}

bool has_unique_affinities(const model::Job& job, const model::TaskGroup& group) {
    const auto unique = [](const std::vector<model::Affinity>& affinities) {
        return std::ranges::any_of(affinities, [](const model::Affinity& a) {
            return is_unique_target(a.l_target) || is_unique_target(a.r_target);
        });
    };
    return unique(job.affinities) || unique(group.affinities) ||
           std::ranges::any_of(group.tasks, [&](const model::Task& task) {
               return unique(task.affinities);
           });
}

bool has_affinities(const model::Job& job, const model::TaskGroup& group) {
    return !job.affinities.empty() || !group.affinities.empty() ||
           std::ranges::any_of(group.tasks, [](const auto& t) { return !t.affinities.empty(); });
}

double node_affinity(
    const model::Job& job,
    const model::TaskGroup& group,
    const model::Node& node,
    RegexCache& regexes
) {
    double sum = 0;
    double total = 0;
    const auto add = [&](const std::vector<model::Affinity>& affinities) {
        for (const model::Affinity& a : affinities) {
            std::string left;
            std::string right;
            const auto weight = static_cast<double>(a.weight);
            total += std::abs(weight);
            if (holds(
                    a.operand,
                    resolve_target(a.l_target, node, left),
                    resolve_target(a.r_target, node, right),
                    regexes
                )) {
                sum += weight;
            }
        }
    };
    add(job.affinities);
    add(group.affinities);
    for (const model::Task& task : group.tasks) {
        add(task.affinities);
    }
    return total == 0 ? 0 : sum / total;
}

}  // namespace nl::sched
