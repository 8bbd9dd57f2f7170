#pragma once
// Recovery from a lost quorum, Nomad's way: with the servers stopped, the operator writes
// <data_dir>/server/raft/peers.json on each server that is left, naming those that shall be the
// cluster from now on. It counts in place of the membership in log and snapshot. Once the first
// leader has written it into the log, the file is renamed to peers.info.

#include "base/error.h"
#include "raft/message.h"

#include <optional>
#include <string>

namespace nl::agent {

/// What peers.json says; nothing if there is no such file. Errors: InvalidArgument, Corruption.
Result<std::optional<raft::Membership>> recovery_membership(
    const std::string& data_dir, ServerId self
);
/// That membership is in the log. False if the file could not be renamed.
bool end_recovery(const std::string& data_dir);
/// False if the directory holds the log of a cluster that never had a leader.
bool has_been_led(const std::string& data_dir);

}  // namespace nl::agent
