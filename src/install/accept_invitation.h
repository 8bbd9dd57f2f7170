#pragma once
// `install -join` joins a machine to a cluster with an invitation.

#include "install/first_config.h"

namespace nl::install {

/// The values that `cluster invite` prints.
struct JoinArguments {
    std::string address;
    std::string pin;
    std::string token;
};

/// Redeems the invitation, then writes the cluster files and, unless a
/// suitable one exists, the configuration. Preconditions are checked before the invitation is used,
/// and a rejection leaves the machine unchanged.
Result<void> accept_invitation(
    const Machine& machine, const JoinArguments& join, const FoundConfig& found, FirstConfig wanted
);

}  // namespace nl::install
