#pragma once
// The health status of a job, node or service in API responses (docs/reference/verdicts.md). It
// extends Nomad's API and is computed by server/verdicts. Times are nanoseconds since the Unix
// epoch, or 0 if unset.

#include "base/codec.h"
#include "base/uuid.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::model {

struct Verdict {
    /// The status value, such as "healthy" or "failing".
    std::string word{};
    /// The display category of the health status: good, busy, wait, bad or off.
    std::string tone{};
    /// True if the object needs an operator's attention.
    bool problem{};
    /// The sort order. Lower is worse.
    std::int64_t rank{};
    std::int64_t since{};
    /// When the status may change through time alone.
    std::int64_t until{};
    /// A machine-readable cause, such as "check-fails".
    std::string cause{};
    /// A one-line reason without a final period.
    std::string reason{};
    /// An error line from the task's output. Visible only to users who may read its logs.
    std::string last_error{};
    /// A suggested fix, in complete sentences.
    std::string help{};
    /// The suggested next view or action: "", logs, promote, versions, explain, variables or alloc.
    std::string action{};
    Uuid alloc_id{};
    std::string task{};
    /// The job version whose deployment failed; unset if the status is not about a failed
    /// deployment.
    std::optional<std::uint64_t> job_version{};
    /// The affected child of a periodic or parameterized job.
    std::string run_id{};

    NL_FIELDS(
        Verdict,
        (1, word),
        (2, tone),
        (3, problem),
        (4, rank),
        (5, since),
        (6, until),
        (7, cause),
        (8, reason),
        (9, last_error),
        (10, help),
        (11, action),
        (12, alloc_id),
        (13, task),
        (14, job_version),
        (15, run_id)
    )
};

}  // namespace nl::model
