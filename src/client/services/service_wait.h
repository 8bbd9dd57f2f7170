#pragma once
// Services that a task comes after ("service.NAME"): it begins when each has a healthy instance,
// whenever it is started. A value machine owned by AllocRunner; asks the servers by watches, with
// the task's own rights.

#include "client/runner_context.h"
#include "model/allocation/allocation.h"
#include "protocol/node_watches.h"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace nl::client {

/// The services that a task of the group waits for: by its own words, its group's and its job's.
std::vector<std::string> awaited_services(
    const model::Job& job, const model::TaskGroup& group, const model::Task& task
);

class ServiceWait {
public:
    /// Whether all have a healthy instance, as far as the servers have said.
    bool holds(
        RunnerContext& c,
        const model::Allocation& alloc,
        const std::string& task,
        const std::vector<std::string>& services
    );
    /// Whether the update was for this.
    bool on_watch(const protocol::WatchUpdate& update);
    /// The task has begun, or never will: the next start asks anew.
    void end(RunnerContext& c);
    /// A sentence for the task's events, once for each service that is missing; else "".
    std::string take_message();

private:
    struct Watch {
        std::uint64_t id{};
        bool told{};
        bool healthy{};
        /// Said to whoever reads the task's events.
        bool said{};
        std::string problem;
    };
    std::map<std::string, Watch> watches_;
};

}  // namespace nl::client
