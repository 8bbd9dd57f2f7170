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
#include "state/commands/settings.h"
#include "state/queries/trusted_nodes.h"
#include "wire/value_json.h"

namespace nl::api {
namespace {

/// Adds the node's cores, and the whole cores and the memory that its services leave to batch work.
void add_batch_capacity(const model::Node& node, const state::Snapshot& state, Value::Map& out) {
    if (!node.node_resources || !node.node_resources->cpu || !node.node_resources->memory) {
        return;
    }
    const auto& cpu = *node.node_resources->cpu;
    std::int64_t mhz = cpu.cpu_shares;
    std::int64_t memory = node.node_resources->memory->memory_mb;
    if (const auto& reserved = node.reserved_resources) {
        mhz -= reserved->cpu ? reserved->cpu->cpu_shares : 0;
        memory -= reserved->memory ? reserved->memory->memory_mb : 0;
    }
    for (const state::AllocView alloc : state.allocs_of_node(node.id)) {
        if (alloc.holds_resources() && !model::runs_to_completion(alloc.job(), alloc.group())) {
            mhz -= alloc.takes().cpu;
            memory -= alloc.takes().memory_mb;
        }
    }
    const std::int64_t cores = cpu.total_cpu_cores;
    out["Cores"] = cores;
    out["FreeCores"] = cpu.cpu_shares > 0 ? mhz * cores / cpu.cpu_shares : 0;
    out["FreeMemoryMB"] = memory;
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
            {"Local", node.id == (member ? member->node : context.agent->node_id)},
            {"Trusted", state::is_trusted_node(context.state, node.id)},
            {"Group", attribute(model::kTeamGroupAttribute)},
            {"AgentUID", attribute(model::kAgentUidAttribute)},
            {"Unenforced", attribute(model::kUnenforcedAttribute)},
            {"Shares", attribute(model::kSharesAttribute)},
        };
        add_batch_capacity(node, context.state, one);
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
