#pragma once

#include "cli/context.h"

namespace nl::cli {

/// Waits until all machines that are up use the new CA, and prints the result. Returns true if the
/// rotation is complete. With `force`, it is completed without the remaining machines.
Result<bool> follow_ca_rotation(const Context& context, Api& api, bool force);

/// Returns a warning for each node that has joined without an invitation, as far as the servers
/// know. `status` is the response of `GET /v1/cluster/ca`.
std::vector<std::string> describe_copied_certificates(Doc status);

}  // namespace nl::cli
