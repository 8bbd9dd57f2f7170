// Reports current and recent resource usage for all allocations of a job or node. Nomad's routes
// report only the current usage of one allocation.
#include "api/handling/access.h"
#include "api/handling/job_launches.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/routes.h"
#include "api/status.h"
#include "model/answers/overview.h"
#include "protocol/node_calls.h"
#include "state/queries/reservations.h"
#include "wire/json.h"

#include <algorithm>
#include <map>
#include <vector>

namespace nl::api {
namespace {

using state::AllocView;

/// A response covers at most this many allocations, newest first. A page cannot show more charts.
constexpr std::size_t kUsageAllocsMax = 1000;
/// Nodes that do not respond within this time are skipped.
constexpr Duration kUsageTimeout = seconds(5);

/// Queries all nodes concurrently, and responds when all have replied or the timeout expires.
class UsageCollector final : public StreamMachine {
public:
    explicit UsageCollector(std::vector<Uuid> nodes) : nodes_(std::move(nodes)), open_(nodes_) {}

    StreamStep on(const StreamInput& input, const Context& context) override {
        if (std::holds_alternative<Opened>(input)) {
            deadline_ = context.now + kUsageTimeout;
        } else if (const auto* item = std::get_if<Item>(&input)) {
            if (auto usage = decode<model::AllocUsage>(item->bytes)) {
                add(std::move(*usage), context);
            }
        } else if (const auto* ended = std::get_if<SourceEnded>(&input)) {
            const Uuid& node = nodes_[ended->call];
            std::erase(open_, node);
            if (!ended->result) {
                out_.failures[node.str()] = ended->result.error().message;
            }
        }
        StreamStep step;
        step.wake = deadline_;
        if (open_.empty() || context.now >= deadline_) {
            for (const Uuid& node : open_) {
                out_.failures[node.str()] = "no response within " + to_string(kUsageTimeout);
            }
            std::ranges::sort(out_.allocs, {}, &model::AllocUsage::name);
            step.instead = json_response(wire::to_json(out_));
            step.end = true;
        }
        return step;
    }

private:
    void add(model::AllocUsage usage, const Context& context) {
        const auto alloc = context.state.alloc(usage.alloc_id);
        // Skip allocations that have since been deleted or that belong to another tenant.
        if (!alloc || !may_see(context, {policy::ObjectKind::Allocation, alloc->namespace_()})) {
            return;
        }
        const state::ResourceSum takes = state::reserved_by(*alloc);
        usage.node_id = alloc->node_id();
        usage.namespace_ = alloc->namespace_();
        usage.job_id = alloc->job_id();
        usage.name = alloc->name();
        usage.task_group = alloc->task_group();
        usage.reserved = {
            .cpu = takes.cpu,
            .memory_mb = takes.memory_mb,
            .memory_max_mb = takes.memory_max_mb,
            .disk_mb = takes.disk_mb
        };
        out_.allocs.push_back(std::move(usage));
    }

    /// Indexed by call number.
    std::vector<Uuid> nodes_;
    /// Nodes that have not finished responding.
    std::vector<Uuid> open_;
    Instant deadline_;
    model::UsageHistory out_;
};

Outcome collect_usage(std::vector<AllocView> allocs) {
    std::erase_if(allocs, [](const AllocView& alloc) {
        return alloc.client_status() != model::AllocClientStatus::Running;
    });
    std::ranges::sort(allocs, std::greater(), [](const AllocView& alloc) {
        return std::pair(alloc.create_index(), alloc.id());
    });
    if (allocs.size() > kUsageAllocsMax) {
        allocs.erase(allocs.begin() + kUsageAllocsMax, allocs.end());
    }
    std::map<Uuid, NodeSource> calls;
    for (const AllocView& alloc : allocs) {
        NodeSource& call = calls[alloc.node_id()];
        call.node = alloc.node_id();
        call.request.method = protocol::CallMethod::UsageHistory;
        call.request.command.push_back(alloc.id().str());
    }
    NodeSources sources;
    std::vector<Uuid> nodes;
    for (auto& [node, call] : calls) {
        nodes.push_back(node);
        sources.calls.push_back(std::move(call));
    }
    Stream stream;
    stream.machine = std::make_unique<UsageCollector>(std::move(nodes));
    stream.source = std::move(sources);
    return stream;
}

Outcome job_usage(const Request& request, const PathValues& path, const Context& context) {
    const std::string ns = namespace_of(request);
    if (context.state.job(ns, path[0]) == nullptr) {
        return text_response(404, "job not found");
    }
    std::vector<AllocView> allocs;
    const auto add = [&](const std::string& id) {
        for (const AllocView alloc : context.state.allocs_of_job(ns, id)) {
            allocs.push_back(alloc);
        }
    };
    add(path[0]);
    for (const auto& launch : launches_of(context.state, ns, path[0])) {
        add(launch->id);
    }
    return collect_usage(std::move(allocs));
}

Outcome node_usage_now(const Request&, const PathValues& path, const Context& context) {
    NL_TRY(const auto& id, path_uuid(path[0], "node"));
    if (context.state.node(id) == nullptr) {
        return text_response(404, "node not found");
    }
    std::vector<AllocView> allocs;
    for (const AllocView alloc : context.state.allocs_of_node(id)) {
        if (may_see(context, {policy::ObjectKind::Allocation, alloc.namespace_()})) {
            allocs.push_back(alloc);
        }
    }
    return collect_usage(std::move(allocs));
}

constexpr Route kUsageRoutes[] = {
    // The leader has the nodes' sessions.
    {{kGet, "/v1/job/{id*}/stats", Where::Leader, "ns:read-job", ""},
     "Read the resource usage of a job's allocations for the last 30 minutes.",
     job_usage,
     {.answer = "UsageHistory"}},
    {{kGet, "/v1/node/{id}/stats", Where::Leader, "node:read", ""},
     "Read the resource usage of a node's allocations for the last 30 minutes.",
     node_usage_now,
     {.answer = "UsageHistory"}},
};

}  // namespace

std::span<const Route> usage_routes() {
    return kUsageRoutes;
}

}  // namespace nl::api
