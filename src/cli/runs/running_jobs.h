#pragma once
// `queue jobs -running` shows who holds which cores and GPUs, and until when.

#include "cli/context.h"

namespace nl::cli {

/// `query` selects the namespaces.
Result<int> show_running_jobs(Context& context, Api& api, Query query);

}  // namespace nl::cli
