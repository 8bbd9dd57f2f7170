#pragma once
// The one reader of what an item's latest attempt has printed to standard error.

#include "cli/requests/api.h"
#include "model/answers/item_responses.h"
#include "model/job/job.h"
#include "model/runs/submission.h"

#include <cstdint>
#include <string>

namespace nl::cli {

/// So much of the end of a log or file is searched for its last line.
inline constexpr std::int64_t kErrorTailBytes = 2000;

/// Returns the end of the item's log of standard error, or "" if it cannot be read.
std::string error_log_tail(Api& api, const model::TaskGroup& group, const model::JobItem& item);

/// Returns the attempt's last line, from `log_tail` or from the file of -stderr that it names.
std::string last_error_line(
    const model::Submission& submission,
    const model::TaskGroup& group,
    const model::JobItem& item,
    const std::string& log_tail
);

}  // namespace nl::cli
