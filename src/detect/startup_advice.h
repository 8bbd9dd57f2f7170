#pragma once
// Recognizes common reasons why an application fails on its first deployment.

#include <string>
#include <string_view>

namespace nl::detect {

/// Returns what to do about the error in a task's output, without a final period; empty if the
/// error is not recognized. The advice assumes a generated job file.
std::string startup_advice(std::string_view output, std::string_view job);

}  // namespace nl::detect
