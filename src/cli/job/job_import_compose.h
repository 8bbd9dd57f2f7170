#pragma once
// What `job import compose` shares with `deploy`.

#include "cli/context.h"
#include "compose/import.h"

namespace nl::cli {

/// The files and variables of this machine; `environment` outlives it.
compose::World compose_world(const Environment& environment);
/// Passwords go into the job's variable, beside what is there.
Result<void> keep_compose_secrets(Context& context, const compose::Import& made);

}  // namespace nl::cli
