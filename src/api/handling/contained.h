#pragma once
// Contains failed assertions in request handlers (base/contain.h), so that a bug fails one request
// with status 500 instead of stopping the agent.

#include "api/outcome.h"

#include <functional>

namespace nl::api {

/// Calls `handler`. Its outcome's continuations, streams and sessions are contained as well.
Outcome handle_contained(const std::function<Outcome()>& handler);

}  // namespace nl::api
