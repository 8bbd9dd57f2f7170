#pragma once
// A workflow's run on the screen: followed line by line, or as a table of its steps.

#include "cli/context.h"

#include <cstdint>
#include <optional>
#include <string>

namespace nl::cli {

/// Whether the job's groups wait for each other: then it has runs.
bool is_workflow(Doc job);

/// One line for each step that changes, until the run is over: 0 succeeded, 1 failed, 3 stopped.
/// `version` null follows the newest run.
Result<int> follow_run(
    Context& context, Api& api, const std::string& job, std::optional<std::int64_t> version
);

/// The steps with their states, attempts and reasons.
void show_steps(const Context& context, Doc run);

}  // namespace nl::cli
