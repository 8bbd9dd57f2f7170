// Reports used and reserved CPU and memory for all jobs and nodes. Nodes are queried on demand.
// Nomad does not have this route.
#include "api/handling/access.h"
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/nodes/node_usage.h"
#include "api/routes.h"
#include "api/status.h"
#include "model/answers/cluster_overview.h"
#include "state/queries/reservations.h"
#include "wire/json.h"

#include <algorithm>
#include <map>
#include <set>
#include <vector>

namespace nl::api {
namespace {

/// Maximum number of nodes queried per request. Usage on the other nodes is not measured.
constexpr std::size_t kMeasuredNodesMax = 1000;
/// Nodes that do not respond within this time are skipped.
constexpr Duration kMeasurementTimeout = seconds(5);

struct Measurement {
    std::int64_t cpu_mhz = 0;
    std::int64_t memory_bytes = 0;
};

/// Total usage of one job or node. Memory is rounded only after summing.
struct UseSum {
    model::Use use{.measured = true};
    std::int64_t memory_bytes = 0;

    void add(const Measurement& more) {
        use.used.cpu += more.cpu_mhz;
        memory_bytes += more.memory_bytes;
    }
    model::Use take() {
        constexpr std::int64_t kMiB = 1 << 20;
        use.used.memory_mb = (memory_bytes + kMiB - 1) / kMiB;
        return std::move(use);
    }
};

bool runs_now(const state::AllocView& alloc) {
    return alloc.client_status() == model::AllocClientStatus::Running;
}

bool sees_nodes(const Context& c) {
    return may_see_some(c, policy::ObjectKind::Node, kAllNamespaces);
}

bool sees_job_of(const Context& c, const std::string& ns, const state::AllocView& alloc) {
    return visible(c, ns, {policy::ObjectKind::Allocation, alloc.namespace_()});
}

class ClusterUsageCollector final : public StreamMachine {
public:
    ClusterUsageCollector(std::string ns, std::vector<Uuid> nodes)
        : ns_(std::move(ns)), nodes_(std::move(nodes)), open_(nodes_.begin(), nodes_.end()) {}

    StreamStep on(const StreamInput& input, const Context& context) override {
        if (std::holds_alternative<Opened>(input)) {
            deadline_ = context.now + kMeasurementTimeout;
        } else if (const auto* item = std::get_if<Item>(&input)) {
            const auto usage = decode<model::AllocUsage>(item->bytes);
            if (usage && !usage->cpu_mhz.empty() && !usage->memory_bytes.empty()) {
                measured_[usage->alloc_id] = {usage->cpu_mhz.back(), usage->memory_bytes.back()};
            }
        } else if (const auto* ended = std::get_if<SourceEnded>(&input)) {
            const Uuid& node = nodes_[ended->call];
            open_.erase(node);
            if (ended->result) {
                answered_.insert(node);
            } else {
                out_.failures[node.str()] = ended->result.error().message;
            }
        }
        StreamStep step;
        step.wake = deadline_;
        if (open_.empty() || context.now >= deadline_) {
            for (const Uuid& node : open_) {
                out_.failures[node.str()] = "no response within " + to_string(kMeasurementTimeout);
            }
            add_up(context);
            step.instead = json_response(wire::to_json(out_));
            step.end = true;
        }
        return step;
    }

private:
    void add_up(const Context& c) {
        std::map<std::pair<std::string_view, std::string_view>, UseSum> jobs;
        std::map<Uuid, UseSum> nodes;
        for (const state::AllocView alloc : c.state.allocs()) {
            if (!runs_now(alloc)) {
                continue;
            }
            const auto found = measured_.find(alloc.id());
            const Measurement used = found == measured_.end() ? Measurement{} : found->second;
            const bool is_measured = answered_.contains(alloc.node_id());
            UseSum& node = nodes[alloc.node_id()];
            node.add(used);
            node.use.measured = is_measured;
            if (!sees_job_of(c, ns_, alloc)) {
                continue;
            }
            const model::Job& job = alloc.job();
            UseSum& sum = jobs[{job.namespace_, job.parent_id.empty() ? job.id : job.parent_id}];
            sum.add(used);
            const state::ResourceSum takes = state::reserved_by(alloc);
            ++sum.use.allocs;
            sum.use.reserved.cpu += takes.cpu;
            sum.use.reserved.memory_mb += takes.memory_mb;
            sum.use.reserved.memory_max_mb += takes.memory_max_mb;
            sum.use.reserved.disk_mb += takes.disk_mb;
            sum.use.measured = sum.use.measured && is_measured;
        }
        for (auto& [key, sum] : jobs) {
            const auto job = c.state.job(key.first, key.second);
            sum.use.namespace_ = key.first;
            sum.use.id = key.second;
            sum.use.name = job != nullptr ? job->name : sum.use.id;
            out_.jobs.push_back(sum.take());
        }
        if (!sees_nodes(c)) {
            return;
        }
        for (const model::Node& node : c.state.nodes()) {
            const model::NodeUsage held = node_usage(c.state, node);
            model::Use use = nodes[node.id].take();
            use.id = node.id.str();
            use.name = node.name;
            use.allocs = held.allocs;
            use.reserved = held.reserved;
            use.total = held.total;
            out_.nodes.push_back(std::move(use));
        }
    }

    std::string ns_;
    /// Indexed by call number.
    std::vector<Uuid> nodes_;
    std::set<Uuid> open_;
    std::set<Uuid> answered_;
    std::map<Uuid, Measurement> measured_;
    Instant deadline_;
    model::ClusterUsage out_;
};

Outcome cluster_usage(const Request& request, const PathValues&, const Context& context) {
    const std::string ns = namespace_of(request);
    const bool all = sees_nodes(context);
    NodeSources sources;
    std::vector<Uuid> requested;
    for (const model::Node& node : context.state.nodes()) {
        if (node.status != model::NodeStatus::Ready || requested.size() == kMeasuredNodesMax) {
            continue;
        }
        for (const state::AllocView alloc : context.state.allocs_of_node(node.id)) {
            if (runs_now(alloc) && (all || sees_job_of(context, ns, alloc))) {
                NodeSource& call = sources.calls.emplace_back();
                call.node = node.id;
                call.request.method = protocol::CallMethod::UsageHistory;
                call.request.limit = 1;
                requested.push_back(node.id);
                break;
            }
        }
    }
    Stream stream;
    stream.machine = std::make_unique<ClusterUsageCollector>(ns, std::move(requested));
    stream.source = std::move(sources);
    return stream;
}

constexpr Route kClusterUsageRoutes[] = {
    {{kGet, "/v1/usage", Where::Server, "ns:read-job|node:read", ""},
     "Read the used and reserved CPU and memory of all jobs and nodes.",
     cluster_usage,
     {.answer = "ClusterUsage"}},
};

}  // namespace

std::span<const Route> cluster_usage_routes() {
    return kClusterUsageRoutes;
}

}  // namespace nl::api
