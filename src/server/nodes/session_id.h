#pragma once
#include "base/strong.h"

namespace nl::server {

/// One node's stream into this server; chosen by whoever accepts streams, never used again.
using SessionId = StrongInt<struct SessionTag>;

}  // namespace nl::server
