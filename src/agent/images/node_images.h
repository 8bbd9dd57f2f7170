#pragma once
// How a node gets images that lie on the servers: engines pull them from a relay on this machine,
// which asks in the node's name, and artifacts are read without one. The relay listens from the
// first task on that needs it, and takes a password that only the drivers are told.

#include "agent/images/registry_front.h"
#include "agent/node/parts/node_setup.h"
#include "client/driver.h"
#include "env/task_files.h"

#include <functional>
#include <memory>
#include <string>

namespace nl::agent {

/// Hands over the layers of an artifact "image::...", the lowest first, each in a file below
/// `folder` whose digest has been checked. Blocks until then, or until `stop` says why not.
Result<void> fetch_image_layers(
    const NodeSetup& setup,
    const env::FetchArtifact& work,
    const std::string& folder,
    const std::function<std::optional<Error>()>& stop,
    const std::function<Result<void>(const std::string& file)>& take
);

/// For one thread.
class NodeImageRelay {
public:
    explicit NodeImageRelay(const NodeSetup& setup) : setup_(&setup) {}
    ~NodeImageRelay() { stop(); }
    NodeImageRelay(const NodeImageRelay&) = delete;
    NodeImageRelay& operator=(const NodeImageRelay&) = delete;

    /// Whether `point_to_relay` has anything to say about the task.
    bool concerns(const client::TaskSpec& task) const;
    /// Gives the task the image's name at the relay, and the login for it. Errors: InvalidArgument,
    /// PermissionDenied (an image of another namespace), Unavailable (the address is taken).
    Result<void> point_to_relay(client::TaskSpec& task);
    void stop();

private:
    Result<void> open();
    std::string address() const;

    const NodeSetup* setup_;
    std::string password_;
    std::unique_ptr<RegistryFront> front_;
    std::unique_ptr<io::http::HttpServer> server_;
};

}  // namespace nl::agent
