#include "state/queries/trusted_nodes.h"

#include "model/runs/submitter.h"

namespace nl::state {

constexpr std::string_view kTrustRecordPrefix = "nomad/private/trusted/";

std::string trust_record_path(const model::Node& node) {
    return fmt::format("{}{}/{}", kTrustRecordPrefix, node.id, node.create_index);
}

std::optional<Uuid> newly_trusted_node(const Change& change) {
    if (change.table != TableId::Variables || change.kind != Change::Kind::Create ||
        !change.key.starts_with(kTrustRecordPrefix)) {
        return std::nullopt;
    }
    const std::string_view rest = std::string_view(change.key).substr(kTrustRecordPrefix.size());
    const auto id = Uuid::parse(rest.substr(0, rest.find('/')));
    return id ? std::optional(*id) : std::nullopt;
}

bool is_trusted_node(const Snapshot& snapshot, const Uuid& node) {
    const model::Node* known = snapshot.node(node);
    return known != nullptr && snapshot.variable("default", trust_record_path(*known)) != nullptr &&
           snapshot.variable("default", kRemovedMachinePrefix + node.str()) == nullptr;
}

Index trusted_since(const Snapshot& snapshot, const Uuid& node) {
    if (!is_trusted_node(snapshot, node)) {
        return {};
    }
    return snapshot.variable("default", trust_record_path(*snapshot.node(node)))->meta.create_index;
}

bool is_hidden_from_its_node(const Snapshot& snapshot, const AllocView& alloc) {
    if (!model::is_member_namespace(alloc.namespace_())) {
        return false;
    }
    const model::Node* node = snapshot.node(alloc.node_id());
    return node == nullptr || alloc.create_index() < node->create_index;
}

}  // namespace nl::state
