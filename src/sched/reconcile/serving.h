#pragma once
// Tells whether a service's allocation serves now, for deployments, restarts, approvals, DNS and
// the load balancer. Its health (availability.h) was judged once, so it stays healthy when it later
// hangs or begins to crash.

#include "base/time.h"
#include "state/snapshot.h"

#include <optional>
#include <vector>

namespace nl::sched {

enum class Serving : unsigned char {
    /// Nothing speaks against it, which is also the result for work that runs to completion.
    Presumably,
    /// A check has not passed, or a task has crashed lately.
    Doubtful,
    /// A check keeps failing, or no main task runs. Stopping it costs nothing.
    Down
};

/// Returns the services of the group and of its tasks.
std::vector<const model::Service*> service_blocks_of(const model::TaskGroup& group);

/// Returns false if the group's health depends only on its tasks.
bool do_checks_count(const model::TaskGroup& group);

/// What is known of the checks that updates do not ignore.
enum class RequiredChecks : unsigned char {
    Pass,
    /// A service is unhealthy, and it is not known whether an ignored check is the only reason.
    Unclear,
    Fail
};
RequiredChecks required_checks_of(const state::Snapshot& snapshot, const state::AllocView& alloc);

/// Returns since when all lasting tasks run, if a deployment needs nothing more for its health.
std::optional<WallTime> healthy_by_tasks_since(const state::AllocView& alloc);

/// Returns true if the registered instance should get requests.
bool takes_requests(const state::Snapshot& snapshot, const model::ServiceRegistration& instance);

/// Returns true if a check keeps failing, or did when the allocation stopped.
bool has_failing_check(const state::AllocView& alloc);

Serving serving_of(const state::Snapshot& snapshot, const state::AllocView& alloc, WallTime wall);

}  // namespace nl::sched
