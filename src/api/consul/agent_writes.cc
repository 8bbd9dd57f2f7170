// Server routes for services that are registered with an agent (api/consul/agent_service.h). The
// agent calls them with the token of the client that registered the service.
#include "api/access/acl.h"
#include "api/consul/agent_service.h"
#include "api/consul/rows.h"
#include "api/consul/stored.h"
#include "api/handling/params.h"
#include "model/agent_service.h"
#include "server/nodes/consul_instance.h"
#include "state/commands/records.h"

namespace nl::api::consul {
namespace {

namespace registered = model::agent_service;

/// External requests cannot match this path, because they have a slash after the prefix.
constexpr std::string_view kAgentServicePath = "consul:agent/service";

Uuid calling_node(const Request& request) {
    return Uuid::parse(text_param(request, kAgentNode)).value_or(Uuid());
}

Outcome respond_true(const Context&, const Applied&) {
    return boolean_response(true);
}

Outcome put_agent_service(const Request& request, const PathValues&, const Context& c) {
    const model::Node* node = c.state.node(calling_node(request));
    if (node == nullptr || node->status == model::NodeStatus::Down) {
        return coded_response(503, "this agent's node is not registered or is down: try again");
    }
    NL_TRY(const auto given, decode<model::ServiceRegistration>(request.body));
    commands::ServiceUpsert command;
    command.rows = {
        {.id = registered::row_id(node->id, given.id),
         .service_name = given.service_name,
         .namespace_ = std::string(registered::kNamespace),
         .node_id = node->id,
         .datacenter = node->datacenter,
         .tags = given.tags,
         .address = given.address.empty() ? server::consul_address_of(*node) : given.address,
         .port = given.port,
         .unhealthy = given.unhealthy}
    };
    command.rows.front().consul_details = given.consul_details;
    model::ServiceRegistration row = command.rows.front();
    if (const auto* old = c.state.service(row.namespace_, row.id)) {
        row.create_index = old->create_index;
        row.modify_index = old->modify_index;
        if (row == *old) {
            return boolean_response(true);
        }
        if (row.service_name != old->service_name) {
            // Only a deletion wakes blocking queries on the previous name.
            commands::ServiceDelete former;
            former.names = {{row.namespace_, row.id}};
            return propose(former, c, [command](const Context& later, const Applied&) {
                return propose(command, later, respond_true);
            });
        }
    }
    return propose(command, c, respond_true);
}

Outcome delete_agent_service(const Request& request, const PathValues&, const Context& c) {
    const Uuid node = calling_node(request);
    // A node may deregister its services, because their token may no longer be valid.
    if ((node.is_nil() || caller_of(c).node != node) &&
        !may(c, registered::kNamespace, policy::Capability::SubmitJob)) {
        return denied(policy::bit(policy::Capability::SubmitJob), registered::kNamespace);
    }
    commands::ServiceDelete command;
    command.names = {
        {std::string(registered::kNamespace), registered::row_id(node, text_param(request, "id"))}
    };
    if (c.state.service(registered::kNamespace, command.names.front().name) == nullptr) {
        return boolean_response(false);
    }
    return propose(command, c, respond_true);
}

Request agent_service_request(const char* method, const Uuid& node) {
    Request out;
    out.method = method;
    out.path = out.raw_path = kAgentServicePath;
    out.query = {{std::string(kAgentNode), node.str()}};
    return out;
}

constexpr Route kAgentWriteRows[] = {
    {{kPut, kAgentServicePath, Where::Leader, "default-ns:submit-job", ""},
     "Write an agent's service.",
     put_agent_service},
    {{kDelete, kAgentServicePath, Where::Leader, "seen", ""},
     "Delete an agent's service.",
     delete_agent_service},
};

}  // namespace

Request put_service_request(const Uuid& node, const AgentService& service) {
    Request out = agent_service_request("PUT", node);
    out.body = encode(service.row());
    return out;
}

Request delete_service_request(const Uuid& node, const std::string& id) {
    Request out = agent_service_request("DELETE", node);
    out.query.push_back({"id", id});
    return out;
}

std::span<const Route> agent_write_rows() {
    return kAgentWriteRows;
}

}  // namespace nl::api::consul
