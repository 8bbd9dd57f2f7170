#pragma once
// Recognizes common reasons why an application fails on its first deployment.

#include "detect/source_tree.h"

#include <string>
#include <string_view>

namespace nl::detect {

/// Returns what to do about the error in a task's output, without a final period; empty if the
/// error is not recognized. The advice assumes a generated job file.
std::string startup_advice(std::string_view output, std::string_view job);

/// Returns what to do about the error in a builder's output; empty if it is not recognized.
std::string build_advice(std::string_view output);
/// Returns the kind of server, such as "redis", that the source expects at a fixed address on its
/// own machine; empty if there is none. `extensions` is as for source_text().
std::string local_service_in_source(const SourceTree& tree, std::string_view extensions);

}  // namespace nl::detect
