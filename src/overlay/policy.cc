#include "overlay/policy.h"

#include "overlay/selector.h"

namespace nl::overlay {
namespace {

/// Returns the service that governs a port, or null. One with `allow` takes precedence.
const ServicePort* governing_port(const Member& member, Port port) {
    const ServicePort* out = nullptr;
    for (const ServicePort& one : member.ports) {
        if (one.port == port && (out == nullptr || one.restricted)) {
            out = &one;
        }
    }
    return out != nullptr || port == 0 ? out : governing_port(member, 0);
}

}  // namespace

std::vector<Target> backends_of(const View& view, const std::string& service) {
    const Uuid self = view.self()->id;
    std::set<Target> with_port;
    std::set<Target> without_port;
    const std::vector<const Instance*> instances = view.instances_of(service);
    const auto responds = [&](const Instance* one) {
        return one->healthy && !view.silent().contains(one->node);
    };
    const bool any_responds = std::ranges::any_of(instances, responds);
    for (const Instance* one : instances) {
        // A connection is translated once in each router, so a local host port is named directly.
        const Address address =
            one->node == self && one->bound_to != 0 ? one->bound_to : one->address;
        if (any_responds ? responds(one) : one->healthy) {
            (one->port != 0 ? with_port : without_port).emplace(address, one->port);
        }
    }
    const std::set<Target>& chosen = with_port.empty() ? without_port : with_port;
    return {chosen.begin(), chosen.end()};
}

Policy local_policy(const View& view) {
    Policy out;
    for (const auto& [key, member] : view.local_members()) {
        for (const ServicePort& port : member.ports) {
            if (port.restricted || !governing_port(member, port.port)->restricted) {
                out[{member.address, port.port}].insert(port.callers.begin(), port.callers.end());
            }
        }
        out.try_emplace(
            {member.address, 0}, Selectors{job_selector(member.namespace_, member.job)}
        );
    }
    // Host ports and interpolated ports are known only from their registrations.
    for (const auto& [key, instance] : view.local_instances()) {
        const Member* member = view.member_at(instance.address);
        const ServicePort* port =
            member != nullptr ? governing_port(*member, instance.port) : nullptr;
        if (port == nullptr || !port->restricted) {
            const auto callers = default_callers(instance.namespace_, true);
            out.try_emplace(
                {instance.bound_to != 0 ? instance.bound_to : instance.address, instance.port},
                callers.begin(),
                callers.end()
            );
        }
    }
    return out;
}

bool allows(const View& view, const Policy& policy, Address source, Target target) {
    if (source == target.first || source == view.self()->router_address()) {
        return true;
    }
    const Selectors* selectors =
        lookup(policy, policy.contains(target) ? target : Target{target.first, 0});
    return selectors != nullptr &&
           std::ranges::any_of(*selectors, [&](const std::string& selector) {
               return view.matches(selector, source);
           });
}

bool is_stale(const View& view, const Policy& policy, const Flow& flow) {
    // A UDP flow never ends by itself, so it cannot be drained. A call that a silent node has not
    // answered goes to another instance with its next SYN.
    const Node* node = view.node_at(flow.target.first);
    const bool is_stuck = !flow.is_answered && node != nullptr && view.silent().contains(node->id);
    if ((!flow.is_tcp || is_stuck) && service_range(view.config()->range).contains(flow.called) &&
        std::ranges::none_of(backends_of(view, view.owner_of(flow.called)), [&](const Target& one) {
            return one == flow.target || one == Target{flow.target.first, 0};
        })) {
        return true;
    }
    const Address address = flow.target.first;
    if (!view.config()->range.contains(address)) {
        return false;
    }
    if (node == nullptr || node->down) {
        return true;
    }
    if (address == node->router_address() || address == node->host_address()) {
        return false;
    }
    return view.member_at(address) == nullptr ||
           (node == view.self() && !allows(view, policy, flow.source, flow.target));
}

std::optional<Rejection> explain_rejection(const View& view, Address source, Target target) {
    const Member* called = view.member_at(target.first);
    const Node* node = view.node_at(source);
    if (called == nullptr || node == nullptr) {
        return std::nullopt;
    }
    std::string caller = "a program on node " + node->name;
    std::string entry = kAnyNode;
    if (const Member* member = view.member_at(source)) {
        const std::string prefix =
            member->namespace_ == called->namespace_ ? "" : member->namespace_ + "/";
        caller = prefix + member->name;
        entry = prefix + "job:" + member->job;
    } else if (const Peer* peer = view.peer_at(source)) {
        caller = "peer " + peer->name;
        entry = "peer:" + peer->name;
    } else if (source != node->host_address()) {
        return std::nullopt;
    }
    const ServicePort* port = governing_port(*called, target.second);
    return Rejection{
        called->alloc,
        port == nullptr
            ? fmt::format("{} called port {}; add a service for that port", caller, target.second)
        : port->restricted
            ? fmt::format(
                  "{} called {}; add \"{}\" to its allow list", caller, port->service, entry
              )
            : fmt::format(
                  "{} called {}; give it allow = [\"*\", \"{}\"]", caller, port->service, entry
              )
    };
}

}  // namespace nl::overlay
