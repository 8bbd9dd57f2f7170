#pragma once
// `volume restore -to` and `-cancel`, which bring a lost node's volume back under its own ID.

#include "cli/context.h"

namespace nl::cli {

/// `source` has the request's fields that select the backup.
Result<int> restore_lost_volume(Context& context, Api& api, Value::Map source);

}  // namespace nl::cli
