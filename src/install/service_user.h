#pragma once
// The user and the group `nomad-lite`. An agent without a node runs as that user (a node needs
// root), and members of the group may read the administrator's token.

#include "agent/config/config.h"
#include "install/machine.h"

#include <string>

namespace nl::install {

inline constexpr const char* kServiceUser = "nomad-lite";

/// Creates the user and group if the system has a tool for it. The installation also works without
/// them.
void make_service_user(const Machine& machine);
void remove_service_user(const Machine& machine);

/// Creates the token file for the agent to fill, readable by the group and by the user who ran
/// sudo. Returns that user's name; empty if there is none.
Result<std::string> share_admin_token(const Machine& machine);

/// Returns true if the service user owns the data, which tells later installations that the agent
/// runs as that user.
bool service_user_owns_data(const Machine& machine);
/// Changes the owner of a server's data to the service user, or back to root. Returns false if the
/// user does not exist.
Result<bool> change_data_owner(const Machine& machine, bool to_service_user);

/// Sets file ownership and returns the user that the agent runs as; empty for root. `is_new` is
/// true if the machine is new to its cluster.
Result<std::string> set_file_owners(
    const Machine& machine, const agent::Config& config, bool is_new
);

}  // namespace nl::install
