#pragma once
// Chooses the port of a compose project that `deploy` publishes.

#include "compose/draft.h"

namespace nl::compose {

/// Returns the port that serves web traffic; null if the project has none. A port that gets a host
/// name becomes public, so it is never a guess among several, and never one that the project binds
/// to loopback. Errors: InvalidArgument if the user must choose with -port.
Result<PublishedPort*> choose_web_port(Draft& draft, const Deployment& wanted);

}  // namespace nl::compose
