#pragma once
// An entry of `allow` that names a job or a service is a dependency: those callers must be on the
// private network. The leader stores one Caller for each such selector (selector.h).

#include "model/job/job.h"
#include "overlay/records.h"

namespace nl::overlay {

/// Why the scheduler rules out a node for a caller.
inline constexpr std::string_view kOutsideNetworkPhrase = "outside the private network";

/// Named by its selector.
struct Caller {
    static constexpr std::string_view kPrefix = "caller/";
    /// The services that allow it, as "NAMESPACE/NAME", in order.
    std::vector<std::string> services{};
    NL_FIELDS(Caller, (1, services))
};

/// Adds the callers that the job's services name. A service that allows every node depends on no
/// caller's own address, and "*" names nobody in particular.
void add_named_callers(const model::Job& job, Map<Caller>& callers);
/// Returns the selectors that name the group in particular.
std::vector<std::string> selectors_of(const model::Job& job, const model::TaskGroup& group);

}  // namespace nl::overlay
