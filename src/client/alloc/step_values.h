#pragma once
// What the steps of a workflow tell each other: a task writes to the file that NOMAD_VALUES names,
// and those after it find it in their environment and as ${from.STEP.NAME}. Pure.

#include "base/error.h"
#include "base/value.h"
#include "client/task/task_env.h"
#include "model/allocation/allocation.h"

#include <cstddef>
#include <string>
#include <string_view>

namespace nl::client {

/// Of one copy of a step, as it is written.
inline constexpr std::size_t kStepValuesMax = 16 * 1024;
/// The task's file, below the allocation's shared directory. Each has its own, since a task that is
/// tried again begins with an empty one.
std::string step_values_file(const model::TaskGroup& group, std::string_view task);
/// There, too: what all earlier steps gave, as one JSON object by step and name. Each task has its
/// own, since they may be written at the same time.
std::string run_values_file(std::string_view task);
/// Linux takes no more than 128 KiB in one variable; what is longer stands in the file only.
inline constexpr std::size_t kVariableMax = 100 * 1024;

/// Lines of `name=value`, or one JSON object. A value that is JSON is taken as that, any other as
/// text; of a name that is written twice the last counts. `others`: bytes that the step's other
/// tasks wrote. Errors: InvalidArgument with a sentence for the step's reason.
Result<ValueMap> read_step_values(
    std::string_view text, std::string_view step, std::size_t others = 0
);

/// NOMAD_VALUES, NOMAD_FROM, NOMAD_FROM_STEP_NAME and NOMAD_EACH for a workflow's task; nothing for
/// others.
void put_run(StringMap& env, const TaskEnvInputs& in);
/// A sentence about a value that the task's configuration or environment asks for and that its
/// step, which wrote others, did not write; "" if there is none.
std::string unwritten_value(const model::Allocation& alloc, const model::Task& task);
/// The same for ${...}: "from.STEP.NAME", "each.value" and "each.KEY".
StringMap run_references(const model::Allocation& alloc);

}  // namespace nl::client
