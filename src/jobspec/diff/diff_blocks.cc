// Differences of the blocks that jobs, groups and tasks share.

#include "jobspec/diff/diff_parts.h"

#include <fmt/format.h>

namespace nl::jobspec::differences {
namespace {

using model::NetworkResource;
using model::Template;

constexpr Form<model::SpreadTarget> kSpreadTargetForm{
    .name = "SpreadTarget",
    .match = Match::Key,
    .key = [](const auto& target) { return target.value; },
};

void add_ports(
    std::string_view name,
    const std::vector<model::Port>& before,
    const std::vector<model::Port>& after,
    Names without,
    Parts& out
) {
    std::map<std::string_view, std::pair<Texts, Texts>> all;
    for (const model::Port& port : before) {
        all[port.label].first = texts_of(port, without);
    }
    for (const model::Port& port : after) {
        all[port.label].second = texts_of(port, without);
    }
    const std::size_t first = out.size();
    for (const auto& [label, pair] : all) {
        out.fields(name, pair.first, pair.second);
    }
    out.sort(first);
}

Texts dns_texts(const model::DNSConfig& dns) {
    Texts out;
    const auto joined = [&](const char* name, const std::vector<std::string>& list) {
        if (!list.empty()) {
            out.emplace(name, fmt::format("{}", fmt::join(list, ",")));
        }
    };
    joined("Servers", dns.servers);
    joined("Searches", dns.searches);
    joined("Options", dns.options);
    return out;
}

void network_parts(const NetworkResource& old, const NetworkResource& now, Parts& out) {
    add_ports("Static Port", old.reserved_ports, now.reserved_ports, {}, out);
    add_ports(
        "Dynamic Port", old.dynamic_ports, now.dynamic_ports, {"Value", "IgnoreCollision"}, out
    );
    out.object({.name = "DNS", .texts = dns_texts}, old.dns, now.dns);
    out.fields("CNIConfig", or_empty(old.cni.get()).args, or_empty(now.cni.get()).args);
}

void device_parts(
    const model::RequestedDevice& old, const model::RequestedDevice& now, Parts& out
) {
    if (both(old, now)) {
        out.list(kConstraintForm, old.constraints, now.constraints);
        out.list(kAffinityForm, old.affinities, now.affinities);
    }
}

void numa_parts(const model::NUMA& old, const model::NUMA& now, Parts& out) {
    if (both(old, now)) {
        out.with(DiffContext::OnlyChanges).text_set("Devices", old.devices, now.devices);
    }
}

void resources_parts(const model::Resources& old, const model::Resources& now, Parts& out) {
    out.list(kNetworkForm, old.networks, now.networks);
    out.list(
        {.name = "Device", .parts = device_parts, .match = Match::Key, .key = name_as_key},
        old.devices,
        now.devices
    );
    out.object({.name = "NUMA", .parts = numa_parts}, old.numa, now.numa);
}

void identity_parts(
    const model::WorkloadIdentity& old, const model::WorkloadIdentity& now, Parts& out
) {
    out.text_set("Audience", old.audience, now.audience);
    if (both(old, now)) {
        out.with(DiffContext::OnlyChanges)
            .text_set("ExtraClaims", old.extra_claims, now.extra_claims);
    }
}

Texts template_texts(const Template& t) {
    Texts out = texts_of(t);
    if (t.uid) {
        out.emplace("Uid", std::to_string(*t.uid));
    }
    if (t.gid) {
        out.emplace("Gid", std::to_string(*t.gid));
    }
    return out;
}

constexpr Form<model::WaitConfig> kWaitForm{
    .name = "Template",
    .texts = [](const auto& wait) { return texts_of(wait, {}, Absent::Shown); },
};

void script_parts(const model::ChangeScript& old, const model::ChangeScript& now, Parts& out) {
    out.text_set("Args", old.args, now.args);
}

void template_parts(const Template& old, const Template& now, Parts& out) {
    out.object(kWaitForm, old.wait, now.wait);
    out.object(
        {.name = "ChangeScript", .parts = script_parts}, old.change_script, now.change_script
    );
}

void mount_parts(const model::CSIMountOptions& old, const model::CSIMountOptions& now, Parts& out) {
    out.text_set("MountFlags", old.mount_flags, now.mount_flags);
}

void volume_parts(const model::VolumeRequest& old, const model::VolumeRequest& now, Parts& out) {
    out.object(
        {.name = "MountOptions", .parts = mount_parts}, old.mount_options, now.mount_options
    );
}

void spread_parts(const model::Spread& old, const model::Spread& now, Parts& out) {
    out.list(kSpreadTargetForm, old.spread_target, now.spread_target);
}

void scaling_parts(const model::ScalingPolicy& old, const model::ScalingPolicy& now, Parts& out) {
    // Unchanged parts of a policy are no context: it can be of any size.
    out.with(DiffContext::OnlyChanges).config("Policy", old.policy, now.policy);
}

}  // namespace

constexpr Form<model::Constraint> kConstraintForm{.name = "Constraint", .match = Match::Content};
constexpr Form<model::Affinity> kAffinityForm{.name = "Affinity", .match = Match::Content};
constexpr Form<model::Resources> kResourcesForm{.name = "Resources", .parts = resources_parts};
constexpr Form<model::VolumeMount> kVolumeMountForm{.name = "VolumeMount"};

constexpr Form<model::Spread> kSpreadForm{
    .name = "Spread",
    .parts = spread_parts,
    .match = Match::Key,
    .key = [](const auto& spread) { return spread.attribute; },
};

constexpr Form<NetworkResource> kNetworkForm{
    .name = "Network",
    .texts = [](const auto& n) { return texts_of(n, {"Device", "CIDR", "IP", "MBits"}); },
    .parts = network_parts,
    .match = Match::Content,
};

constexpr Form<model::WorkloadIdentity> kIdentityForm{
    .name = "Identity",
    .parts = identity_parts,
    .match = Match::Key,
    .key = name_as_key,
};

constexpr Form<Template> kTemplateForm{
    .name = "Template",
    .texts = template_texts,
    .parts = template_parts,
    .match = Match::Likeness,
    .key = [](const auto& one) { return one.dest_path; },
    .likeness = [](const auto& a, const auto& b, bool
                ) { return a.dest_path == b.dest_path ? 1 : 0; },
};

constexpr Form<model::ScalingPolicy> kScalingForm{
    .name = "Scaling",
    .texts = [](const auto& policy) { return texts_of(policy, {"Type"}); },
    .parts = scaling_parts,
    .only_changes = true,
};

void add_volumes(
    const Map<model::VolumeRequest>& before, const Map<model::VolumeRequest>& after, Parts& out
) {
    constexpr Form<model::VolumeRequest> kForm{.name = "Volume", .parts = volume_parts};
    for (const auto& [name, old] : before) {
        const auto now = after.find(name);
        out.object(kForm, &old, now == after.end() ? nullptr : &now->second);
    }
    for (const auto& [name, now] : after) {
        if (!before.contains(name)) {
            out.object<model::VolumeRequest>(kForm, nullptr, &now);
        }
    }
}

}  // namespace nl::jobspec::differences
