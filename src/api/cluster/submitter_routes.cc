// Routes that list the nodes on which jobs can run as their submitter, and that trust nodes.
#include "api/cluster/internal_record.h"
#include "api/handling/access.h"
#include "api/handling/writing.h"
#include "api/jobs/submitter_jobs.h"
#include "api/regions/global_objects.h"
#include "api/request_bodies.h"
#include "api/status.h"
#include "model/runs/steps.h"
#include "model/runs/submitter.h"
#include "sched/place/submitter_items.h"
#include "state/commands/settings.h"
#include "state/queries/kept_rooms.h"
#include "state/queries/trusted_nodes.h"
#include "state/uses.h"
#include "wire/value_json.h"

namespace nl::api {
namespace {

/// Returns what services hold on the node, or keep there after a failure.
state::HeldResources held_by_services(const model::Node& node, const Context& context) {
    state::HeldResources held;
    for (const state::AllocView alloc : context.state.allocs_of_node(node.id)) {
        if (alloc.holds_resources() && !model::runs_to_completion(alloc.job(), alloc.group())) {
            held.add(state::held_by(alloc), 1);
        }
    }
    for (const state::KeptRoom& room : state::kept_rooms(context.state, node.id, context.wall)) {
        state::HeldResources kept = state::held_by(room.alloc);
        kept.sum = room.takes;
        held.add(kept, 1);
    }
    return held;
}

/// Adds the node's cores, and the resources that its services leave to batch work.
void add_batch_capacity(const model::Node& node, const Context& context, Value::Map& out) {
    if (!node.node_resources || !node.node_resources->cpu || !node.node_resources->memory) {
        return;
    }
    const auto& cpu = *node.node_resources->cpu;
    const state::Slot slot = context.state.node_slot(node.id);
    const state::NodeChunk& capacity = context.state.columns().chunk_of(slot);
    const std::uint32_t place = state::Columns::place_of(slot);
    const state::HeldResources held = held_by_services(node, context);
    const std::int64_t mhz = capacity.cpu.at(place) - held.sum.cpu;
    const std::int64_t idle_cores =
        cpu.cpu_shares > 0 ? mhz * cpu.total_cpu_cores / cpu.cpu_shares : 0;
    const std::int64_t unreserved_cores = std::ssize(cpu.reservable_cpu_cores) - held.cores;
    const bool shares_cores = sched::gives_item_cores(context.state, node);
    std::int64_t gpus = 0;
    for (const model::NodeDeviceResource& device : node.node_resources->devices) {
        gpus += device.type == "gpu" ? std::ssize(device.instances) : 0;
    }
    out["Cores"] = cpu.total_cpu_cores;
    out["SharesCores"] = shares_cores;
    out["FreeCores"] = shares_cores ? unreserved_cores : std::min(unreserved_cores, idle_cores);
    out["FreeMemoryMB"] = capacity.memory.at(place) - held.sum.memory_mb;
    out["FreeDiskMB"] = capacity.disk.at(place) - held.sum.disk_mb;
    out["GPUs"] = gpus;
}

Value submitter_nodes(const Context& context) {
    const auto& member = caller_of(context).member;
    Value::List nodes;
    for (const model::Node& node : context.state.nodes()) {
        const auto attribute = [&](const char* name) {
            const auto found = node.attributes.find(name);
            return found == node.attributes.end() ? "" : found->second;
        };
        Value::Map one{
            {"ID", node.id.str()},
            {"Name", node.name},
            {"Hostname", attribute("unique.hostname")},
            {"NodePool", node.node_pool},
            {"Ready", node.status == model::NodeStatus::Ready},
            {"Ineligible", node.scheduling_eligibility != model::NodeEligibility::Eligible},
            {"Local", node.id == (member ? member->node : context.agent->node_id)},
            {"Trusted", state::is_trusted_node(context.state, node.id)},
            {"Group", attribute(model::kTeamGroupAttribute)},
            {"AgentUID", attribute(model::kAgentUidAttribute)},
            {"Unenforced", attribute(model::kUnenforcedAttribute)},
            {"Shares", attribute(model::kSharesAttribute)},
        };
        add_batch_capacity(node, context, one);
        nodes.emplace_back(std::move(one));
    }
    return nodes;
}

Outcome describe_submitter(const Request&, const PathValues&, const Context& context) {
    NL_TRY_VOID(check_may_submit_here(context));
    return json_response(wire::write_json(Value::Map{
        {"Namespace", caller_of(context).acl->own_namespace()}, {"Nodes", submitter_nodes(context)}
    }));
}

Outcome list_node_trust(const Request&, const PathValues&, const Context& context) {
    return json_response(wire::write_json(submitter_nodes(context)));
}

Result<const model::Node*> node_to_trust(const PathValues& path, const Context& context) {
    const model::Node* node = context.state.node(Uuid::parse(path[0]).value_or(Uuid{}));
    if (node == nullptr) {
        return fail(ErrorCode::NotFound, "node not found");
    }
    return node;
}

Outcome trust_node(const Request& request, const PathValues& path, const Context& context) {
    // A server may trust its own node, because its root can impersonate anyone already.
    if (!may_manage(context) && !request.header(kInternalRequestHeader)) {
        return denied();
    }
    NL_TRY(const model::Node* node, node_to_trust(path, context));
    NL_TRY_VOID(check_submitter_level(context));
    if (!context.agent->authority || !node->attributes.contains(model::kTeamGroupAttribute)) {
        return text_response(
            400,
            fmt::format(
                "node {} has no team: first run `sudo nomad-lite install -users GROUP` on it",
                node->name
            )
        );
    }
    return write_internal_record(
        {.path = state::trust_record_path(*node),
         .make = [](const Context&) -> Result<std::string> { return "{}"; },
         .then = [](const Context& now) -> Outcome { return write_empty(now.state.index()); }},
        context
    );
}

Outcome distrust_node(const Request&, const PathValues& path, const Context& context) {
    NL_TRY(const model::Node* node, node_to_trust(path, context));
    commands::VariableApply command{.op = commands::VariableOp::Delete};
    command.variable.meta.namespace_ = "default";
    command.variable.meta.path = state::trust_record_path(*node);
    return propose(command, context, answer_index);
}

constexpr Route kSubmitterRoutes[] = {
    {{kGet, "/v1/submitter", Where::Server, "seen", ""},
     "Describe where jobs can run as the caller.",
     describe_submitter},
    {{kGet, "/v1/submitter/trust", Where::Server, "node:read", ""},
     "List the nodes, and whether they are trusted with members' jobs.",
     list_node_trust},
    {{kPut, "/v1/submitter/trust/{node}", Where::Leader, "management|own-node", ""},
     "Trust a node to identify a team's members and to run their jobs.",
     trust_node,
     {.body = kNoBody}},
    {{kDelete, "/v1/submitter/trust/{node}", Where::Leader, "management", ""},
     "Stop trusting a node.",
     distrust_node},
};

}  // namespace

std::span<const Route> submitter_routes() {
    return kSubmitterRoutes;
}

}  // namespace nl::api
