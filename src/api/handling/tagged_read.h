#pragma once
// Blocking reads whose index is that of a whole table although they show a small part of it.

#include "api/handling/reading.h"

namespace nl::api {

/// As `read`, but a read that waits goes on waiting while its answer stays the same. Answers carry
/// a digest of themselves as ETag.
Outcome read_until_different(const Request& request, const Context& context, Looking look);

}  // namespace nl::api
