#pragma once
// Manages pause containers, which own an allocation's network namespace. Docker can join another
// container's namespace but not one that the node created. Methods block and are thread-safe.

#include "base/error.h"
#include "base/uuid.h"
#include "drivers/engine/containers.h"
#include "drivers/engine/images.h"

#include <mutex>
#include <string>

namespace nl::drivers {

struct Sandbox {
    /// The container's id, and its namespace's path.
    std::string container;
    std::string net_ns;
};

class Sandboxes {
public:
    Sandboxes(
        const EngineClient& engine,
        const EnginePolicy& policy,
        Images& images,
        Containers& containers,
        std::string directory,
        const EngineCancel& stop
    );
    Sandboxes(const Sandboxes&) = delete;
    Sandboxes& operator=(const Sandboxes&) = delete;

    /// Creates the allocation's sandbox, or returns the existing one.
    Result<Sandbox> make(
        const Uuid& alloc, const std::string& hostname, const std::string& node_id
    );
    void remove(const Uuid& alloc);
    /// Returns the allocation's running sandbox. Errors: NotFound, or an engine connection error.
    Result<Sandbox> find(const Uuid& alloc) const;

private:
    Result<std::string> ensure_image();

    const EngineClient& engine_;
    const EnginePolicy& policy_;
    Images& images_;
    Containers& containers_;
    std::string directory_;
    const EngineCancel& stop_;
    /// The containerd image store fails one of two concurrent imports under the same name.
    std::mutex import_mutex_;
};

}  // namespace nl::drivers
