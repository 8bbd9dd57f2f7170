#pragma once

#include "api/context.h"
#include "base/value.h"

namespace nl::api {

/// Returns the volumes whose newest backup is inconsistent and has no dump, in the namespaces whose
/// volumes the caller may read. Each is an object with Namespace, Name, Reason and
/// LastConsistentTime, which is 0 if no backup is consistent.
Value::List inconsistent_backups(const Context& context);

}  // namespace nl::api
