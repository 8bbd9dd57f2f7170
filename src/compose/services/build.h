#pragma once
// Images that compose would build: a job takes them from a registry or from the node, so somebody
// has to make them first.

#include "compose/draft.h"

#include <string>

namespace nl::compose {

/// The variable of the job that has the service's image, whose build is added to the draft's; "" if
/// the service has none, or nobody builds.
std::string image_variable(Draft& draft, const Node& service);

/// The service's image; for one that is built, notes the command that makes it. "" if there is
/// neither.
std::string image_of(Draft& draft, const Node& service);

}  // namespace nl::compose
