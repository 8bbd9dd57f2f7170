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

/// Returns the state of each allocation of the `selected` groups that are named in `groups`, by ID.
Map<outcome::InstanceState> read_instance_states(
    const Context& context,
    Api& api,
    Doc versions,
    const outcome::RestartedJob& selected,
    const outcome::Allocations& allocs,
    const std::set<std::string>& groups
);

/// Waits until `judge` lets the restart stop the last instances of `group` that serve.
Result<void> await_other_instance(
    const Context& context,
    Api& api,
    Doc versions,
    const outcome::RestartedJob& selected,
    const std::string& group,
    outcome::LastInstanceJudge judge,
    const std::function<void(const std::string&)>& say
);

/// Waits for the final result. `versions` are the job's, newest first. `say` gets each new thing
/// that it waits for.
Result<void> await_restarted_job(
    const Context& context,
    Api& api,
    Doc versions,
    const outcome::RestartedJob& selected,
    const std::function<void(const std::string&)>& say
);

}  // namespace nl::cli
