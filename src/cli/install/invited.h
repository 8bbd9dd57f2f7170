#pragma once
// `install -join`: a machine takes up an invitation.

#include "cli/install/first_config.h"

namespace nl::cli {

/// Spends the invitation of the flags -join, -pin and -token, and writes the cluster's files and,
/// unless one that fits is there, the configuration. What can be seen to stand in the way is
/// refused before the invitation is spent; a refusal leaves the machine as it was.
Result<void> take_invitation(const Machine& machine, const FoundConfig& found, FirstConfig wanted);

}  // namespace nl::cli
