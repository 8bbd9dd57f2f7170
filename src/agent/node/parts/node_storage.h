#pragma once
// Owns the node's storage components and their threads: allocation directories (`task-files`,
// `task-files-slow`), artifacts, secret plugins, step outputs, logs and dynamic host volumes.
//
// The owner calls open, start and stop, and perform() runs on the node's loop. logs() and
// secret_plugins() are valid for this object's lifetime, and the other accessors until stop().

#include "agent/log_forwarding/log_forwarding.h"
#include "agent/node/parts/layer_cache.h"
#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_setup.h"
#include "agent/node/parts/task_table.h"
#include "drivers/artifacts/fetcher.h"
#include "drivers/files/task_files.h"
#include "drivers/outputs/outputs.h"
#include "drivers/secret_plugins.h"
#include "drivers/volumes/host_volumes.h"

#include <memory>

namespace nl::agent {

class NodeStorage {
public:
    NodeStorage(const NodeSetup& setup, NodeLoop& loop, const TaskTable& tasks)
        : setup_(&setup), loop_(&loop), tasks_(&tasks) {}

    Result<void> open();
    /// Restores existing volumes, waiting for their plugins, and adds them to `node`. `store` must
    /// outlive this object.
    void open_volumes(model::Node& node, env::BlobStore& store, const env::BlobsLoaded& loaded);
    void start() { logs_->start(); }
    /// Stops log forwarding. Unsent lines are forwarded after the next start.
    void stop_logs();
    /// Unblocks calls that are waiting for the output store.
    void stop_outputs();
    /// Stops the storage components. Call after everything that submits work has stopped.
    void stop();

    void perform(env::FileCall call);

    drivers::DiskTaskFiles& files() { return *files_; }
    LogForwarding& logs() const { return *logs_; }
    drivers::Outputs& outputs() { return *outputs_; }
    drivers::HostVolumes& volumes() { return *volumes_; }
    drivers::SecretPlugins& secret_plugins() { return *secret_plugins_; }

private:
    drivers::ArtifactOptions fetcher_options();
    Result<void> open_outputs();
    Result<void> open_files();

    const NodeSetup* setup_;
    NodeLoop* loop_;
    const TaskTable* tasks_;
    std::unique_ptr<drivers::HostVolumes> volumes_;
    std::unique_ptr<drivers::Outputs> outputs_;
    std::unique_ptr<LayerCache> layers_;
    std::unique_ptr<drivers::ArtifactFetcher> fetcher_;
    std::unique_ptr<drivers::SecretPlugins> secret_plugins_;
    /// Retains and forwards task logs. Declared before files_, whose threads hand it the logs to
    /// retain.
    std::unique_ptr<LogForwarding> logs_;
    std::unique_ptr<drivers::DiskTaskFiles> files_;
};

}  // namespace nl::agent
