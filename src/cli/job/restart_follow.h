#pragma once
// Observes a `job restart` for outcome/restart_judge.h.

#include "cli/context.h"
#include "outcome/restart_judge.h"

#include <functional>
#include <set>
#include <string>

namespace nl::cli {

/// Returns the IDs of the allocation's checks that count for deployments and pass. `group` is its
/// group in the job.
Result<std::set<std::string>> passing_checks(Api& api, Doc group, const std::string& alloc);

/// Returns true for the error of a proxy or a connection, after which the restart may go on.
bool is_lost_response(const Error& error);

/// Waits for such a restart as its node would have. `before` is the allocation from before it, and
/// `checks` are those that passed then.
Result<void> await_unanswered_restart(
    const Context& context, Api& api, Doc group, Doc before, const std::set<std::string>& checks
);

/// Says what the restart of the allocation is waiting for.
std::string describe_restart_wait(Api& api, Doc group, const std::string& alloc);

/// Empty sets select everything.
outcome::RestartedJob describe_restarted_job(
    const Context& context,
    Doc job,
    const std::set<std::string>& groups,
    const std::set<std::string>& tasks
);

/// Describes a check of the allocation that does not pass, or returns "". `versions` are the job's,
/// newest first.
std::string read_check_problem(Api& api, Doc versions, const outcome::Allocation& alloc);

/// Returns false only if the servers say that they have no connection to the allocation's node.
bool is_node_connected(Api& api, const std::string& alloc);

/// Implements outcome::RestartActions::wait_for(). `say` gets each new thing that it waits for.
Result<outcome::Outcome> poll_restart_judge(
    const Context& context,
    Api& api,
    const std::function<Result<outcome::Outcome>(Duration)>& judge,
    const std::function<void(const std::string&)>& say
);

}  // namespace nl::cli
