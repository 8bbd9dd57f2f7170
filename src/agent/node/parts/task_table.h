#pragma once
// Which tasks run on this node and which are over, for threads that cannot ask the node's core.
//
// Owns: what drivers and status batches have told. It has no thread, no start and no end.
// Needs: no other part.
// Threads: told by the node's loop, read by any.

#include "client/node.h"

#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace nl::agent {

class TaskTable {
public:
    /// Instances, each with the name of its driver.
    using Instances = std::map<client::TaskId, std::string>;

    void note(const client::DriverEvent& event);
    void note(const protocol::StatusBatch& batch);
    /// What the node holds no more is forgotten.
    void keep_only(const std::vector<client::AllocSummary>& allocs);

    /// Whether it writes no more.
    bool is_dead(const Uuid& alloc, const std::string& task) const;
    struct OfAlloc {
        Instances running;
        /// Names of tasks.
        std::vector<std::string> dead;
    };
    OfAlloc of(const Uuid& alloc) const;
    std::set<Uuid> running_allocs() const;

private:
    mutable std::mutex mutex_;
    std::map<Uuid, Instances> running_;
    /// Tasks whose logs are complete, for followers; only of allocations that are not removed.
    std::map<Uuid, std::map<std::string, bool>> dead_tasks_;
};

}  // namespace nl::agent
