#pragma once
// What has become of other jobs and of services, for the jobs that come after them
// (model/runs/outside_work.h). Pure.

#include "model/job/dependency.h"
#include "model/job/job.h"
#include "state/snapshot.h"

#include <string>
#include <vector>

namespace nl::state {

enum class JobIs : unsigned char {
    Unknown,
    /// Nothing of it has begun.
    Waiting,
    Running,
    /// It serves, with all that it has to have.
    Healthy,
    Succeeded,
    Failed,
    Stopped,
};

/// Of a periodic or parameterized job its newest child tells.
JobIs job_is(const Snapshot& snapshot, Text ns, Text id);

/// Why the dependency on another job or on a service does not hold, in one line; "" if it does.
/// `ns` is the namespace of the job that waits.
std::string open_reason(const Snapshot& snapshot, Text ns, const model::Dependency& dependency);

/// Where runs of the job ended as the dependency wants it, after that index; ascending.
std::vector<Index> ends_after(
    const Snapshot& snapshot, Text ns, const model::Dependency& dependency, Index since
);

/// Returns true if `dependency`, an entry of the job's `periodic { after }`, names the job itself
/// or a job that is launched after it, directly or through other jobs. `job` need not be stored.
bool closes_launch_cycle(
    const Snapshot& snapshot, const model::Job& job, const model::Dependency& dependency
);

}  // namespace nl::state
