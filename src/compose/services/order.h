#pragma once
// Converts dependencies between services to the tasks' `after` conditions and lifecycle hooks.

#include "base/error.h"
#include "compose/draft.h"

#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace nl::compose {

/// A service as a task of the group.
struct Step {
    const Node* service{};
    std::int64_t replicas{1};
    /// True if the service is expected to run to completion.
    bool ends{};
    /// True if the service restarts after any exit. Otherwise, a successful exit is final.
    bool restarts{};
    /// True if it runs to completion, and does not ask for a restart after a failure. It may have
    /// done a part of its work by then.
    bool runs_once{};
    /// The `hook` and `sidecar` settings of the task's `lifecycle` block; `hook` is "" for a main
    /// task.
    std::string hook;
    bool sidecar{};
    /// The expression for `after`, "" for none.
    std::string after;
};

/// Returns the services that run, in file order. `once` lists services that run to completion.
/// Errors: InvalidArgument (unknown names or a dependency cycle).
Result<std::vector<Step>> order_services(
    Draft& draft,
    const std::vector<std::string>& profiles,
    const std::set<std::string, std::less<>>& once
);

/// Returns true if the compose file defines a health check for the service.
bool has_healthcheck(const Node& service);
/// Returns the service that "service:NAME" or "container:NAME" refers to; empty for anything else.
std::string other_service(const Project& project, std::string_view mode);
/// Returns the task name of the service, or of its first replica.
std::string task_of(const Project& project, const std::string& service);

}  // namespace nl::compose
