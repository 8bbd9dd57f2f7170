#pragma once
// What templates wait for, in plain words. Nodes tell it as Nomad's do, for tools that read it:
// "Missing: nomad.var.block(shop/db@default.global), kv.block(mode)". Internal to server/verdicts.

#include "server/verdicts/evidence.h"

namespace nl::server::verdicts {

/// Where `what` has such a list: puts it into words, and sets the cure for its first entry.
/// Whether it had one. `ns` is the job's namespace.
bool reword_template_wait(Evidence& evidence, std::string_view ns);

}  // namespace nl::server::verdicts
