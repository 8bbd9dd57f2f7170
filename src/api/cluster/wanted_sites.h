#pragma once

#include "api/handling/reading.h"

namespace nl::api {

/// Responds with the route tags of all jobs that should be running, as a list for each namespace.
/// Variables in them are not expanded.
Result<Look> list_wanted_sites(const Context& context, const Query& query);

}  // namespace nl::api
