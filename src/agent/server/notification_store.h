#pragma once
// What notifications need of a server: what was sent is kept in a variable that nobody but servers
// may write, so that it is replicated, encrypted and part of snapshots. Owns nothing; any thread.

#include "agent/consensus/consensus.h"
#include "agent/leader/keyring_host.h"
#include "agent/notifications/notification_host.h"

#include <string>

namespace nl::agent {

/// `consensus` is open; it and `keyring` outlive what is returned.
NotificationHost::Parts notification_store(
    std::string region, Consensus& consensus, KeyringHost& keyring
);

}  // namespace nl::agent
