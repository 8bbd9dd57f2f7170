#include "state/queries/network_callers.h"

#include "overlay/callers.h"
#include "overlay/jobs.h"
#include "state/queries/network.h"

#include <algorithm>

namespace nl::state {

CalledServices services_called_by(
    const Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group
) {
    CalledServices out;
    if (!overlay::gets_address(group) || !has_private_network(snapshot)) {
        return out;
    }
    // A job's first evaluation may come before the records of its own entries.
    Map<overlay::Caller> own;
    overlay::add_named_callers(job, own);
    for (const std::string& selector : overlay::selectors_of(job, group)) {
        const NetworkRow* row = network_row(snapshot, overlay::key_of<overlay::Caller>(selector));
        const overlay::Caller caller =
            network_record<overlay::Caller>(snapshot, selector).value_or(own[selector]);
        out.services.insert(out.services.end(), caller.services.begin(), caller.services.end());
        if (row != nullptr && (out.since == Index{} || row->create_index < out.since)) {
            out.since = row->create_index;
        }
    }
    return out;
}

}  // namespace nl::state
