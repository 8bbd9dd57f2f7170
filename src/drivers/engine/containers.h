#pragma once
// Creates, finds and removes the containers that carry this agent's labels. Concurrent removals are
// deduplicated, and orphans are garbage-collected. Methods block and are thread-safe.

#include "drivers/connection/http.h"
#include "drivers/engine/options/create.h"

#include <condition_variable>
#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace nl::drivers {

class Containers {
public:
    /// `directory` is the agent's state directory for this engine, as recorded in container labels.
    Containers(const EngineClient& engine, const EnginePolicy& policy, std::string directory);
    Containers(const Containers&) = delete;
    Containers& operator=(const Containers&) = delete;

    /// Creates a container, replacing an older one of the same task, and returns its ID. Returns
    /// engine errors to the caller.
    Result<std::string> create(
        const ContainerPlan& plan, const client::TaskId& task, const EngineCancel& stop
    );
    /// Removes a container by ID or name. Blocks until it is removed, even if another thread is
    /// removing it. Returns false if the engine has not confirmed the removal to this thread.
    bool remove(const std::string& container);
    /// Removes the containers of a task that has no saved state, by label. If exited containers are
    /// retained, it removes only running ones.
    Result<void> remove_of_task(const client::TaskId& task, const EngineCancel& stop);
    /// Returns the ID of the running container of such a task. Errors: NotFound, and the engine's.
    Result<std::string> find_running(const client::TaskId& task, const EngineCancel& stop) const;
    /// Returns true if the engine reports an OOM event for the container. Waits briefly for the
    /// event.
    bool has_oom_event(const std::string& container, const EngineCancel& stop) const;

    /// Callbacks that report whether a container is still in use.
    struct Owners {
        std::function<bool(const client::TaskId&)> task;
        /// Returns true if the allocation still needs its network sandbox container.
        std::function<bool(const Uuid&)> network;
    };
    /// Removes this agent's orphaned containers after their grace period.
    void remove_dangling(const std::string& node, const Owners& owners, const EngineCancel& stop);

private:
    Result<std::string> resolve_name_conflict(
        const ContainerPlan& plan, const client::TaskId& task, const EngineCancel& stop
    );

    const EngineClient& engine_;
    const EnginePolicy& policy_;
    std::string directory_;
    std::mutex mutex_;
    std::condition_variable removed_;
    std::set<std::string> removing_;
};

}  // namespace nl::drivers
