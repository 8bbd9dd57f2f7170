#pragma once
// Who schedules for this server: as many of its own workers as operators allow, and the other
// servers while they are well. Owns the pool and its threads (scheduler_pool.h) from start() to
// stop(). Any thread unless said otherwise.

#include "agent/leader/scheduler_pool.h"
#include "agent/server/contexts.h"

#include <cstddef>
#include <memory>

namespace nl::agent {

class Scheduling {
public:
    /// `contexts` show what operators have set.
    explicit Scheduling(Contexts& contexts) : contexts_(contexts) {}

    void start(std::size_t workers, SchedulerPool::Parts parts);
    void stop();
    /// Null before the start.
    SchedulerPool* pool() const { return pool_.get(); }

    /// Errors: InvalidArgument (more than were started).
    void limit(const api::SetSchedulers& wanted, ServerReply done);
    /// Who else may schedule while this server leads. On the leader's loop.
    void look_for_others(const server::ReplicaStatus& status);

private:
    Contexts& contexts_;
    std::unique_ptr<SchedulerPool> pool_;
};

}  // namespace nl::agent
