#pragma once
// Closes a directory to the machine's other accounts. Files below it keep their own modes, because
// a container's users are unknown to the node, and reach those files through mounts.

#include "base/error.h"

#include <sys/types.h>

#include <string>
#include <vector>

namespace nl::drivers {

/// Lets only the directory's owner, `users` and the accounts that its ACL already names enter it.
/// On a file system without ACLs, the directory's group admits the users instead, so they must
/// have the same primary group. Errors: FailedPrecondition if they do not, and as from_errno.
Result<void> close_directory(const std::string& path, const std::vector<uid_t>& users = {});

/// Returns the IDs of those users that exist on this machine, without the agent's own.
std::vector<uid_t> other_accounts(const std::vector<std::string>& users);

}  // namespace nl::drivers
