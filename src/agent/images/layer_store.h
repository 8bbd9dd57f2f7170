#pragma once
// Stores layers in the cluster's output store (api/runs/output_store.h). Blocking and not
// thread-safe.

#include "agent/config/features/image_settings.h"
#include "api/context.h"
#include "api/runs/output_store.h"
#include "drivers/outputs/output_store.h"

#include <functional>
#include <memory>
#include <string>

namespace nl::agent {

struct LayerStore {
    /// The object store that contains the layers. Null if the servers store layers themselves:
    /// there is no store, or it is a volume that this server does not have.
    std::unique_ptr<drivers::OutputStore> objects;
    /// Uniquely identifies the store, or is "" if there is none.
    std::string identity;
    /// The prefix of layer object names.
    std::string prefix;
};

/// Opens the cluster's output store for image layers. Errors: Unavailable (this server cannot read
/// the store's key).
Result<LayerStore> open_layer_store(
    const api::Context& context,
    const ImageSettings& settings,
    std::function<bool()> given_up,
    Duration retry_for = io::kS3RetryFor,
    io::S3OnWait on_wait = {}
);

/// Returns the prefix of a region's layers in the store.
std::string layer_prefix(const std::string& region);
/// Opens an S3 store with the credentials in `store`. The other arguments are as in
/// io::S3Options.
Result<std::unique_ptr<drivers::OutputStore>> open_s3_store(
    const api::OutputStoreConfig& store,
    std::function<bool()> given_up,
    Duration retry_for = io::kS3RetryFor,
    io::S3OnWait on_wait = {}
);

}  // namespace nl::agent
