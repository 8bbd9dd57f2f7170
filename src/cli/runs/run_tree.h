#pragma once
// Renders a run's steps as a block of lines that is redrawn while the run is in progress.

#include "cli/context.h"
#include "model/answers/run_responses.h"

#include <cstddef>
#include <string>

namespace nl::cli {

struct TreeSize {
    std::size_t lines{24};
    std::size_t columns{80};
};

/// Returns one line per step, such as "● table 7 of 12, 1 retrying". If they do not all fit,
/// running and failed steps take priority and the rest are counted.
std::string run_tree(const Context& context, const model::RunInfo& run, TreeSize size);

/// Returns the elapsed time of the step's last attempt; empty if it has not started.
std::string step_elapsed(const Context& context, const model::StepInfo& step);
/// Returns progress such as "3 of 12, 1 failed" for a step with several instances; otherwise an
/// empty string.
std::string step_progress(const model::StepInfo& step);

}  // namespace nl::cli
