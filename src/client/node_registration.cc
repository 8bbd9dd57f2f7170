// Builds the node's registration from its configuration, fingerprints, drivers and dynamic
// metadata.
#include "client/node.h"
#include "protocol/node_session.h"

#include <utility>

namespace nl::client {

void Node::say_hello(Effects& out) {
    if (!session_ || !facts_known_ || !fingerprints_due_.empty()) {
        return;
    }
    protocol::NodeToServer frame;
    frame.hello.ensure().protocol = protocol::kNodeProtocolVersion;
    frame.hello->process_id = options_.process_id;
    frame.hello->has_started = heartbeat_sequence_ == 0;
    frame.hello->node = node_;
    frame.hello->node.status = model::NodeStatus::Ready;
    out.send.push_back(std::move(frame));
}

void Node::lay_meta() {
    node_.meta = options_.node.meta;
    for (const auto& [key, value] : options_.dynamic_meta) {
        if (value) {
            node_.meta.insert_or_assign(key, *value);
        } else {
            node_.meta.erase(key);
        }
    }
}

void Node::handle(const FactsChanged& event, Effects& out) {
    // Configured attributes override fingerprinted ones.
    const model::Node& facts = event.facts;
    node_.attributes = facts.attributes;
    for (const auto& [key, value] : options_.node.attributes) {
        node_.attributes.insert_or_assign(key, value);
    }
    node_.node_resources = facts.node_resources;
    node_.links = facts.links;
    if (!options_.node.reserved_resources) {
        node_.reserved_resources = facts.reserved_resources;
    }
    if (node_.name.empty()) {
        node_.name = facts.name;
    }
    merge_driver_attributes();
    facts_known_ = true;
    say_hello(out);
}

void Node::merge_driver_attributes() {
    for (const auto& [name, info] : node_.drivers) {
        for (const auto& [key, value] : info.attributes) {
            // A detected driver is "true" in its own attributes and "1" in the node's.
            const bool there = key == "driver." + name && value == "true";
            node_.attributes.insert_or_assign(key, there ? "1" : value);
        }
    }
}

void Node::handle(const VolumesChanged& event, Effects& out) {
    node_.host_volumes = event.volumes;
    for (const auto& [key, value] : event.attributes) {
        options_.node.attributes.insert_or_assign(key, value);
        node_.attributes.insert_or_assign(key, value);
    }
    say_hello(out);
}

}  // namespace nl::client
