#pragma once
// Writes that happen only if their object still stands as the writer knows it.

#include "api/request.h"
#include "base/error.h"
#include "base/strong.h"

#include <optional>

namespace nl::api {

/// The index at which the object must stand (`?cas=`), 0 if there must be none; nothing where any
/// will do. Errors: InvalidArgument with Nomad's text.
Result<std::optional<Index>> cas_param(const Request& request);

}  // namespace nl::api
