#pragma once
// What the queue shows of running work, and to whom.

#include "api/context.h"

#include <cstdint>
#include <string_view>

namespace nl::api {

/// The members of a team see each other's rows, which have no commands.
bool may_see_queue(const Context& context, std::string_view ns);

/// Returns when the allocation reaches its time limit, or 0.
std::int64_t deadline_of_alloc(const state::AllocView& alloc);

}  // namespace nl::api
