#pragma once
// Gives a node access to images stored on the servers. Container engines pull through a local relay
// that uses the node's identity, while artifacts are fetched directly. The relay starts on first
// use and requires a password known only to the drivers.

#include "agent/images/registry_frontend.h"
#include "agent/node/parts/layer_cache.h"
#include "agent/node/parts/node_setup.h"
#include "client/driver.h"
#include "env/task_files.h"

#include <functional>
#include <memory>
#include <string>

namespace nl::agent {

/// Downloads and verifies each layer of an "image::..." artifact, lowest first, and passes its file
/// to `take`. Blocks until done or until `stop` returns an error. With the option "cache", the
/// layers go through `cache`.
Result<void> fetch_image_layers(
    const NodeSetup& setup,
    LayerCache& cache,
    const env::FetchArtifact& work,
    const std::string& directory,
    const std::function<std::optional<Error>()>& stop,
    const std::function<Result<void>(const std::string& file)>& take
);

/// A local relay through which container engines pull images stored on the servers. Not
/// thread-safe.
class NodeImageRelay {
public:
    explicit NodeImageRelay(const NodeSetup& setup) : setup_(&setup) {}
    ~NodeImageRelay() { stop(); }
    NodeImageRelay(const NodeImageRelay&) = delete;
    NodeImageRelay& operator=(const NodeImageRelay&) = delete;

    /// Returns true if `point_to_relay` must be called for the task.
    bool concerns(const client::TaskSpec& task) const;
    /// Rewrites the task's image and credentials to use the relay. Errors: InvalidArgument,
    /// PermissionDenied (image in another namespace), Unavailable (address in use).
    Result<void> point_to_relay(client::TaskSpec& task);
    void stop();

private:
    Result<void> open();
    std::string address() const;

    const NodeSetup* setup_;
    std::string password_;
    std::unique_ptr<RegistryFrontend> front_;
    std::unique_ptr<io::http::HttpServer> server_;
};

}  // namespace nl::agent
