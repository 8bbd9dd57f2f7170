#include "state/queries/pages.h"

#include "state/tables.h"

#include <algorithm>
#include <string>

namespace nl::state {

Range<JobRow> jobs_from(
    const Snapshot& state, std::string_view ns, std::string_view prefix, std::string_view first
) {
    const std::string last = std::string(prefix) + '\xff';
    return state.tables().jobs.range<JobById>({ns, std::max(prefix, first), {}}, {ns, last, {}});
}

}  // namespace nl::state
