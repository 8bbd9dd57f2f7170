// Reports node usage without reading every allocation. Nomad does not have this route.
#include "api/nodes/node_usage.h"

#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/visible_verdicts.h"
#include "api/routes.h"
#include "api/status.h"
#include "model/allocation/device_share.h"
#include "state/queries/reservations.h"
#include "wire/json.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>

namespace nl::api {
namespace {

template <class Device>
std::string device_name(const Device& device) {
    return fmt::format("{}/{}/{}", device.vendor, device.type, device.name);
}

/// Devices are not in the columns; few nodes have any.
std::vector<model::DeviceTotals> device_totals(
    const state::Snapshot& state, const model::Node& node
) {
    if (!node.node_resources || node.node_resources->devices.empty()) {
        return {};
    }
    // A device that several allocations share is counted once.
    std::map<std::string, std::set<std::string>> held;
    for (const state::AllocView alloc : state.allocs_of_node(node.id)) {
        const auto* own = alloc.holds_resources() ? alloc.own_resources() : nullptr;
        if (own == nullptr) {
            continue;
        }
        for (const auto& [task, resources] : own->tasks) {
            for (const auto& device : resources.devices) {
                for (const std::string& id : device.device_ids) {
                    held[device_name(device)].emplace(model::device_share(id).name);
                }
            }
        }
    }
    std::vector<model::DeviceTotals> out;
    for (const auto& device : node.node_resources->devices) {
        const std::string name = device_name(device);
        out.push_back(
            {.name = name,
             .total = static_cast<std::int64_t>(device.instances.size()),
             .reserved = static_cast<std::int64_t>(held[name].size())}
        );
    }
    return out;
}

void add_totals(model::ResourceTotals& sum, const model::ResourceTotals& more) {
    sum.cpu += more.cpu;
    sum.memory_mb += more.memory_mb;
    sum.memory_max_mb += more.memory_max_mb;
    sum.disk_mb += more.disk_mb;
}

// ---- sums

using GroupOf = std::string (*)(const model::Node&);
struct Grouping {
    std::string_view name;
    GroupOf of;
};
constexpr std::array<Grouping, 3> kGroupings{{
    {"pool", [](const model::Node& node) { return node.node_pool; }},
    {"datacenter", [](const model::Node& node) { return node.datacenter; }},
    {"class", [](const model::Node& node) { return node.node_class; }},
}};

Result<GroupOf> grouping(const Request& request) {
    const std::string by = text_param(request, "by");
    const auto* const found =
        std::ranges::find(kGroupings, by.empty() ? "pool" : by, &Grouping::name);
    if (found == kGroupings.end()) {
        return fail(
            ErrorCode::InvalidArgument,
            "cannot group nodes by \"{}\": by must be pool, datacenter or class",
            by
        );
    }
    return found->of;
}

Outcome usage_sums(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& group_of, grouping(request));
    return read(
        request,
        context,
        [group_of](const Context& c, const ReadOptions& options) -> Result<Look> {
            NL_TRY(const RowFilter filter, list_filter(options));
            model::NodeUsageSums out;
            std::map<std::string, model::NodeUsageGroup> groups;
            for (const model::Node& node : c.state.nodes()) {
                NL_TRY(const bool takes, list_takes(filter, [&](auto only) {
                           return filtered_node(node, VerdictFilter("", StatusOf::Node), only);
                       }));
                if (!takes) {
                    continue;
                }
                model::NodeUsage usage = node_usage(c.state, node);
                const state::Slot slot = c.state.node_slot(node.id);
                const bool ready =
                    c.state.columns().chunk_of(slot).schedulable(state::Columns::place_of(slot));
                if (!ready) {
                    // The free capacity of a node that is not ready is unavailable.
                    usage.total = usage.reserved;
                    for (model::DeviceTotals& device : usage.devices) {
                        device.total = device.reserved;
                    }
                }
                for (auto* sum : {&out.all, &groups[group_of(node)]}) {
                    ++sum->nodes;
                    sum->ready += ready ? 1 : 0;
                    add_usage(sum->usage, usage);
                }
            }
            for (auto& [name, group] : groups) {
                group.name = name;
                out.groups.push_back(std::move(group));
            }
            return Look{
                json_response(wire::to_json(out)),
                c.state.table_index({TableId::Nodes, TableId::Allocs}),
                {state::watch_table(TableId::Nodes), state::watch_table(TableId::Allocs)},
                {}
            };
        }
    );
}

constexpr Route kNodeUsageRoutes[] = {
    {{kGet, "/v1/nodes/usage", Where::Server, "node:read", "by"},
     "Read node capacity and reserved resources, grouped by pool, datacenter or class.",
     usage_sums,
     {.answer = "NodeUsageSums"}},
};

}  // namespace

model::NodeUsage node_usage(const state::Snapshot& state, const model::Node& node) {
    model::NodeUsage out;
    const state::Slot slot = state.node_slot(node.id);
    const state::NodeChunk& chunk = state.columns().chunk_of(slot);
    const std::uint32_t place = state::Columns::place_of(slot);
    out.allocs = chunk.live_allocs[place];
    out.total = {
        .cpu = chunk.cpu[place],
        .memory_mb = chunk.memory[place],
        .memory_max_mb = chunk.memory[place],
        .disk_mb = chunk.disk[place]
    };
    const state::ResourceSum reserved = state::reserved_on_node(state, node.id);
    out.reserved = {
        .cpu = reserved.cpu,
        .memory_mb = reserved.memory_mb,
        .memory_max_mb = reserved.memory_max_mb,
        .disk_mb = reserved.disk_mb
    };
    out.devices = device_totals(state, node);
    return out;
}

void add_usage(model::NodeUsage& sum, const model::NodeUsage& more) {
    sum.allocs += more.allocs;
    add_totals(sum.total, more.total);
    add_totals(sum.reserved, more.reserved);
    for (const model::DeviceTotals& device : more.devices) {
        const auto known = std::ranges::find(sum.devices, device.name, &model::DeviceTotals::name);
        if (known == sum.devices.end()) {
            sum.devices.push_back(device);
        } else {
            known->total += device.total;
            known->reserved += device.reserved;
        }
    }
}

std::span<const Route> node_usage_routes() {
    return kNodeUsageRoutes;
}

}  // namespace nl::api
