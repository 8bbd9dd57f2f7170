#pragma once

#include "model/node.h"

namespace nl::model {

/// Returns the latest event that changed whether the node takes work, or null. Its details have the
/// reason and the user, if a reason was given.
inline const NodeEvent* last_eligibility_event(const Node& node) {
    const NodeEvent* out = nullptr;
    for (const NodeEvent& event : node.events) {
        if (event.message.starts_with("Node marked as") || event.subsystem == "Drain") {
            out = &event;
        }
    }
    return out;
}

}  // namespace nl::model
