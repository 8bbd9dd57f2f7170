#pragma once
// Fault injection, which lets tests show that the release binary survives unknown bugs. An agent
// enables it only if NOMAD_LITE_INJECT_FAULT is set in its environment.

#include "base/error.h"

#include <string_view>

namespace nl {

/// Enables one fault, written as "POINT:KIND:TEXT". KIND is "assert" (an assertion fails), "bounds"
/// (an index is out of range) or "crash" (the process gets a fatal signal). An empty string
/// disables it. Call this before any thread starts. Errors: InvalidArgument.
Result<void> inject_fault(std::string_view specification);

/// Raises the enabled fault if its POINT is `point` and `subject` contains its TEXT.
void fault_point(std::string_view point, std::string_view subject);

}  // namespace nl
