#include "state/queries/trusted_nodes.h"

#include "model/runs/submitter.h"

namespace nl::state {

std::string trust_record_path(const model::Node& node) {
    return fmt::format("nomad/private/trusted/{}/{}", node.id, node.create_index);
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
