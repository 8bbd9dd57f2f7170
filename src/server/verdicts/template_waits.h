#pragma once
// Describes missing template dependencies in plain language. For compatibility, nodes report them
// in Nomad's format: "Missing: nomad.var.block(shop/db@default.global), kv.block(mode)". Internal
// to server/verdicts.

#include "server/verdicts/evidence.h"
#include "state/snapshot.h"

namespace nl::server::verdicts {

/// If `evidence.what` contains a "Missing:" list, rewrites it, sets the hint for its first entry
/// and returns true. `ns` is the job's namespace. `state` is given if the task still waits.
bool reword_template_wait(
    Evidence& evidence, std::string_view ns, const state::Snapshot* state = nullptr
);

}  // namespace nl::server::verdicts
