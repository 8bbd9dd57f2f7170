#pragma once
// The steps of a run as a block of lines that is drawn anew while the run goes on.

#include "cli/context.h"

#include <cstddef>
#include <string>

namespace nl::cli {

struct TreeSize {
    std::size_t lines{24};
    std::size_t columns{80};
};

/// One line a step, "● table 7 of 12, 1 retrying". Of more steps than there are lines, those that
/// run or failed are shown first, and the others are counted.
std::string run_tree(const Context& context, Doc run, TreeSize size);

/// How long the last attempt of a step took, or has taken so far; "" before it has begun.
std::string step_took(const Context& context, Doc step);
/// "3 of 12, 1 failed" for a step of several copies, else "".
std::string step_progress(Doc step);

}  // namespace nl::cli
