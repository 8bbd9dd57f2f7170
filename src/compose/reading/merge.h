#pragma once
// How a later compose file, or a service that extends another, changes what was there before.

#include "compose/reading/node.h"

namespace nl::compose {

/// Brings the short forms of a service to the long ones that merge by key: "NAME=value" lists and
/// lists of names become maps, single texts lists.
void normalize_service(Node& service);

/// `base` as `over` changes it: maps by their keys, lists one after the other, what has a target (a
/// volume, a secret) by that, everything else as a whole.
Node merged(Node base, const Node& over);

/// "source:target:options", or the long form: where in the container it is.
std::string target_of_volume(const Node& volume);

}  // namespace nl::compose
