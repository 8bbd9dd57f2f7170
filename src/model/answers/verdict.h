#pragma once
// How a job, node or service is doing, as answers tell it (docs/verdicts.md). Ours, beside Nomad's
// nouns; server/verdicts makes them. Times are nanoseconds since the Unix epoch, 0 for none. Plain
// values, no behaviour.

#include "base/codec.h"
#include "base/uuid.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::model {

struct Verdict {
    /// "healthy", "failing" and so on.
    std::string word{};
    /// good, busy, wait, bad or off.
    std::string tone{};
    /// It needs somebody's attention.
    bool problem{};
    /// Lower is worse.
    std::int64_t rank{};
    std::int64_t since{};
    /// When it may change although nothing happens.
    std::int64_t until{};
    /// The reason as a name, for programs: "check-fails".
    std::string cause{};
    /// One line, without a full stop.
    std::string reason{};
    /// From the task's own output: only for those who may read its logs.
    std::string last_error{};
    /// What would help, in whole sentences.
    std::string help{};
    /// Where to go next: "", logs, promote, versions, explain, variables or alloc.
    std::string action{};
    Uuid alloc_id{};
    std::string task{};
    /// The version whose deployment failed.
    std::optional<std::uint64_t> job_version{};
    /// Of a periodic or parameterized job, the child that this is about.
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
