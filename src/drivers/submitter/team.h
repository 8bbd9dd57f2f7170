#pragma once
// The members of this machine's team, which is a Unix group. Nothing is cached, so a change of an
// account applies at once. All functions may block, and are thread-safe.

#include "base/error.h"
#include "base/value.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::drivers {

/// Returns the group in the block of `plugin "user"`, or "". Errors: InvalidArgument.
Result<std::string> team_group(const ValueMap& plugin);

/// Errors: NotFound.
Result<std::uint32_t> find_group_id(const std::string& group);
/// Errors: NotFound.
Result<std::string> find_user_name(std::uint32_t uid);

/// Returns the groups of a member, with the primary one first. Errors: NotFound if the account or
/// the team's group is missing, as while a directory service is down. PermissionDenied if the
/// account has another UID, is root's, has expired, or is not in the team's group.
Result<std::vector<std::uint32_t>> check_member(
    const std::string& group, const std::string& name, const std::string& uid
);

}  // namespace nl::drivers
