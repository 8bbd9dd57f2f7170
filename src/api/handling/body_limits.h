#pragma once
// Bounds what a JSON body may be parsed into. Two bytes of a list can become a struct of a
// kilobyte, so the limit on the body's size does not bound its memory.

#include "base/error.h"

#include <string_view>

namespace nl::api {

/// Counts in the text, which need not be valid JSON. Errors: InvalidArgument, naming the limit.
Result<void> check_body_limits(std::string_view json);

}  // namespace nl::api
