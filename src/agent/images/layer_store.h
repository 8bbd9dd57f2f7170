#pragma once
// The cluster's store for outputs (api/runs/output_store.h) as a place for layers. Blocks; one
// thread.

#include "agent/images/image_settings.h"
#include "api/context.h"
#include "drivers/outputs/output_store.h"

#include <functional>
#include <memory>
#include <string>

namespace nl::agent {

struct LayerStore {
    /// Null where the servers keep layers themselves: there is no store, or it is a volume that
    /// this server does not have.
    std::unique_ptr<drivers::OutputStore> objects;
    /// Tells it from any other store; "" without one.
    std::string identity;
    /// What stands before a layer's key in the name of its object.
    std::string prefix;
};

/// Errors: Unavailable (this server cannot read the store's key).
Result<LayerStore> open_layer_store(
    const api::Context& context, const ImageSettings& settings, std::function<bool()> given_up
);

}  // namespace nl::agent
