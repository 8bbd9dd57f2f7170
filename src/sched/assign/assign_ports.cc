// Assigns an allocation's ports on one node: group ports, on any address of their host network, and
// the ports of task-level networks.
#include "routing/network.h"
#include "sched/assign/assign.h"
#include "sched/assign/ports.h"
#include "sched/feasible/operators.h"

#include <fmt/format.h>

#include <optional>
#include <string>
#include <utility>

namespace nl::sched {
namespace {

struct Range {
    std::int64_t low{kDefaultMinDynamicPort};
    std::int64_t high{kDefaultMaxDynamicPort};
};

Range dynamic_range(const model::Node& node) {
    Range range;
    if (node.node_resources && node.node_resources->max_dynamic_port > 0) {
        range = {node.node_resources->min_dynamic_port, node.node_resources->max_dynamic_port};
    }
    return range;
}

/// Returns a free port in the range, searching from a random offset, or nullopt.
template <class Free>
std::optional<std::int64_t> draw_port(const Range& range, Rng& rng, const Free& is_free) {
    if (range.low > range.high) {
        return std::nullopt;
    }
    const std::int64_t span = range.high - range.low + 1;
    const std::int64_t start = rng.between(0, span - 1);
    for (std::int64_t tried = 0; tried < span; ++tried) {
        const std::int64_t port = range.low + (start + tried) % span;
        if (is_free(port)) {
            return port;
        }
    }
    return std::nullopt;
}

std::string collision(const model::Port& port) {
    return fmt::format("reserved port collision {}={}", port.label, port.value);
}

bool is_same_address(std::string_view one, std::string_view other) {
    const auto address = routing::parse_ip(other);
    return address && address == routing::parse_ip(one);
}

constexpr const char* kNoDynamicPort = "dynamic port selection failed";

}  // namespace

std::expected<const NodeUse::Address*, std::string> NodeUse::place_port(
    model::Port& port, bool fixed, Given& given, Rng& rng
) const {
    std::string scratch;
    const std::string_view wanted = port.host_network.empty() ? kDefaultNetwork : port.host_network;
    const auto network = resolve_target(wanted, *node_, scratch);
    std::string why =
        fmt::format("no addresses available for {} network", network.value_or(wanted));
    for (const Address& a : addresses_) {
        if (a.network != network && !is_same_address(a.ip, wanted)) {
            continue;
        }
        if (fixed) {
            if (!port.ignore_collision &&
                (is_taken(a.taken, port.value) || is_taken(given[a.ip], port.value))) {
                why = collision(port);
                continue;
            }
        } else {
            // Avoid a number assigned on another address, because it would be the same port inside
            // the allocation.
            const auto drawn = draw_port(dynamic_range(*node_), rng, [&](std::int64_t candidate) {
                return !is_taken(a.taken, candidate) &&
                       std::ranges::none_of(given, [&](const auto& other) {
                           return is_taken(other.second, candidate);
                       });
            });
            if (!drawn) {
                why = kNoDynamicPort;
                continue;
            }
            port.value = *drawn;
        }
        take_port(given[a.ip], port.value);
        port.to = port.to == -1 ? port.value : port.to;
        return &a;
    }
    return std::unexpected(std::move(why));
}

bool NodeUse::has_bandwidth(const model::NetworkResource& requested, const std::string& device)
    const {
    if (requested.mbits <= 0 || !node_->node_resources) {
        return true;
    }
    const auto used = bandwidth_.find(device);
    for (const model::NetworkResource& network : node_->node_resources->networks) {
        if (network.device == device && network.mbits > 0) {
            return requested.mbits + (used == bandwidth_.end() ? 0 : used->second) <= network.mbits;
        }
    }
    return true;
}

std::expected<void, std::string> NodeUse::assign_task_network(
    model::NetworkResource& network, Given& given, Rng& rng
) const {
    std::string why = "no networks available";
    for (const Address& a : addresses_) {
        if (a.network != kDefaultNetwork || a.device.empty()) {
            continue;
        }
        if (!has_bandwidth(network, a.device)) {
            why = "bandwidth exceeded";
            continue;
        }
        // All ports must be on one address.
        std::vector<std::uint16_t> taken = given[a.ip];
        const auto free = [&](std::int64_t port) {
            return !is_taken(a.taken, port) && !is_taken(taken, port);
        };
        model::NetworkResource offer = network;
        bool whole = true;
        for (model::Port& port : offer.reserved_ports) {
            if (!free(port.value)) {
                why = collision(port);
                whole = false;
                break;
            }
            take_port(taken, port.value);
        }
        for (model::Port& port : offer.dynamic_ports) {
            const auto drawn = whole ? draw_port(dynamic_range(*node_), rng, free) : std::nullopt;
            if (!drawn) {
                why = whole ? kNoDynamicPort : why;
                whole = false;
                break;
            }
            port.value = *drawn;
            port.to = port.to == -1 ? port.value : port.to;
            take_port(taken, port.value);
        }
        if (whole) {
            offer.device = a.device;
            offer.ip = a.ip;
            given[a.ip] = std::move(taken);
            network = std::move(offer);
            return {};
        }
    }
    return std::unexpected(std::move(why));
}

std::expected<void, std::string> NodeUse::assign_ports(
    const model::TaskGroup& group, model::AllocatedResources& out, Rng& rng
) const {
    Given given;
    if (!group.networks.empty()) {
        model::AllocatedSharedResources& shared = out.shared.ensure();
        shared.networks.clear();
        shared.ports.clear();
        for (model::NetworkResource offer : group.networks) {
            for (const bool fixed : {true, false}) {
                for (model::Port& port : fixed ? offer.reserved_ports : offer.dynamic_ports) {
                    const auto at = place_port(port, fixed, given, rng);
                    if (!at) {
                        return std::unexpected(at.error());
                    }
                    shared.ports.push_back(
                        {port.label, port.value, port.to, (*at)->ip, port.ignore_collision}
                    );
                }
            }
            // Use the ports' address if they all share one.
            const std::string ip = shared.ports.empty() ? "" : shared.ports.front().host_ip;
            for (const Address& a : addresses_) {
                if (a.network == kDefaultNetwork && (offer.ip.empty() || a.ip == ip)) {
                    offer.ip = a.ip;
                }
            }
            shared.networks.push_back(std::move(offer));
        }
    }
    for (const model::Task& task : group.tasks) {
        if (!task.resources || task.resources->networks.empty()) {
            continue;
        }
        // Only a task's first network is assigned.
        model::NetworkResource network = task.resources->networks.front();
        if (auto done = assign_task_network(network, given, rng); !done) {
            return done;
        }
        out.tasks[task.name].networks = {std::move(network)};
    }
    return {};
}

}  // namespace nl::sched
