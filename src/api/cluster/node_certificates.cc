#include "api/cluster/node_certificates.h"

#include "api/cluster/internal_record.h"
#include "api/cluster/removed_machines.h"
#include "api/handling/writing.h"
#include "wire/value_json.h"

namespace nl::api {
namespace {

std::string copied_certificate_path(const Uuid& node) {
    return "nomad/private/copied-certificate/" + node.str();
}

}  // namespace

std::optional<Uuid> node_of_certificate(const std::vector<std::string>& names) {
    for (const std::string& name : names) {
        const auto id = Uuid::parse(name.substr(0, name.find('.')));
        if (id && name == node_certificate_name(*id)) {
            return *id;
        }
    }
    return std::nullopt;
}

Result<void> check_certificate_admits(
    const state::Snapshot& state, const std::vector<std::string>& names, const model::Node& node
) {
    const Uuid owner = node_of_certificate(names).value_or(node.id);
    const model::Node* registered = state ? state.node(node.id) : nullptr;
    if (owner == node.id || (registered != nullptr && registered->secret_id == node.secret_id)) {
        return {};
    }
    return fail(
        ErrorCode::PermissionDenied,
        "this machine is a new node, but has the certificate of the node {}, so it needs an "
        "invitation of its own: run `nomad-lite cluster invite` on a server, and the command that "
        "it prints on this machine",
        owner.str()
    );
}

bool has_unrecorded_copy(
    const state::Snapshot& state, const std::vector<std::string>& names, const Uuid& node
) {
    return node_of_certificate(names).value_or(node) != node && state &&
           !has_internal_record(state, copied_certificate_path(node));
}

Outcome record_copied_certificate(
    const std::vector<std::string>& names, const Uuid& node, const Context& context
) {
    const std::string json = wire::write_json(
        Value::Map{{"CertificateOf", node_of_certificate(names).value_or(node).str()}}
    );
    return write_internal_record(
        {.path = copied_certificate_path(node),
         .make = [json](const Context&) -> Result<std::string> { return json; },
         .then = [](const Context& c) -> Outcome { return write_empty(c.state.index()); }},
        context
    );
}

Value::List nodes_with_copied_certificates(const Context& context) {
    Value::List out;
    for (const model::Node& node : context.state.nodes()) {
        if (const std::string path = copied_certificate_path(node.id);
            has_internal_record(context.state, path)) {
            out.emplace_back(
                Value::Map{{"ID", node.id.str()}, {"Name", node.name}, {"Record", path}}
            );
        }
    }
    return out;
}

}  // namespace nl::api
