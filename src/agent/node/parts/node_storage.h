#pragma once
// What tasks have on this node's disks, and what brings it there or takes it away.
//
// Owns: the directories of allocations (`task-files`, `task-files-slow`), artifacts, secret
// plugins, outputs of steps, kept and forwarded logs, and dynamic host volumes, each with threads
// of its own. Needs: the node's loop for the ends of work, the task table, and the local state for
// volumes. Threads: open, start and stop are the owner's, perform() is the loop's. What the other
// functions give says its own threads; logs() and secret_plugins() are there as long as this is,
// the rest until stop().

#include "agent/log_forwarding/log_forwarding.h"
#include "agent/node/parts/node_loop.h"
#include "agent/node/parts/node_setup.h"
#include "agent/node/parts/task_table.h"
#include "drivers/artifacts/fetcher.h"
#include "drivers/files/host_volumes.h"
#include "drivers/files/task_files.h"
#include "drivers/outputs/outputs.h"
#include "drivers/secret_plugins.h"

#include <memory>

namespace nl::agent {

class NodeStorage {
public:
    NodeStorage(const NodeSetup& setup, NodeLoop& loop, const TaskTable& tasks)
        : setup_(&setup), loop_(&loop), tasks_(&tasks) {}

    Result<void> open();
    /// Makes the volumes of earlier runs ready, which waits for their plugins, and adds them to
    /// what `node` offers. `store` outlives this.
    void open_volumes(model::Node& node, env::BlobStore& store, const env::BlobsLoaded& loaded);
    void start() { logs_->start(); }
    /// What was not forwarded is after the next start.
    void stop_logs();
    /// Releases the threads of calls that wait for a store of outputs.
    void stop_outputs();
    /// After everything that gives it work.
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
    std::unique_ptr<drivers::ArtifactFetcher> fetcher_;
    std::unique_ptr<drivers::SecretPlugins> secret_plugins_;
    /// Before files_, whose threads hand it what stays of an allocation.
    std::unique_ptr<LogForwarding> logs_;
    std::unique_ptr<drivers::DiskTaskFiles> files_;
};

}  // namespace nl::agent
