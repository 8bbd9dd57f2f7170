#pragma once

#include "base/time.h"

namespace nl::model {

/// The default `shutdown_delay` for a published service, in which the load balancers learn of a
/// stop.
inline constexpr Duration kPublishedDelay = seconds(2);

}  // namespace nl::model
