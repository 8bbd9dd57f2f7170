#pragma once
// What steps without copies give to those after them. They have written nothing, not even names:
// but every value of a step with copies is a list, and theirs are empty. The steps after them say
// which values they mean. Pure.

#include "base/value.h"
#include "model/job/job.h"
#include "model/runs/run.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::server {

/// Whether a step is over and had no copies, though its values are lists. `count` as in its row.
bool has_no_copies(const model::TaskGroup& group, model::StepState state, std::int64_t count);

/// Adds to `values` an empty list for each value of these steps that `group` asks for, as
/// from.STEP.NAME or NOMAD_FROM_STEP_NAME.
void add_empty_lists(
    ValueMap& values, const std::vector<std::string>& steps, const model::TaskGroup& group
);

}  // namespace nl::server
