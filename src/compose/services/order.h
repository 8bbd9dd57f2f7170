#pragma once
// Which services wait for which, and what that makes of their tasks: `after`, and the stage of the
// group's life in which they run.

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
    /// It runs to its end, and that is success.
    bool ends{};
    /// It is started again however it ended: otherwise one that ended well has done its work.
    bool restarts{};
    /// `lifecycle { hook sidecar }`; "" for a main task.
    std::string hook;
    bool sidecar{};
    /// The expression for `after`, "" for none.
    std::string after;
};

/// The services that run, in the order of the files. `once` names services that run to their end.
/// Errors: InvalidArgument (unknown names, services that wait for each other).
Result<std::vector<Step>> order_services(
    Draft& draft,
    const std::vector<std::string>& profiles,
    const std::set<std::string, std::less<>>& once
);

/// Whether the file itself says how a service's health is found out.
bool has_healthcheck(const Node& service);
/// The service that "service:NAME" names, or "container:NAME" where the file gives it that name; ""
/// for anything else.
std::string other_service(const Project& project, std::string_view mode);
/// The task of that service, or the first of its copies.
std::string task_of(const Project& project, const std::string& service);

}  // namespace nl::compose
