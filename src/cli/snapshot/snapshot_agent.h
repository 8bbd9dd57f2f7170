#pragma once
// operator snapshot agent; in the list of commands beside those of cli/cluster/enterprise.cc.

#include "cli/command.h"

namespace nl::cli {

Command snapshot_agent_command();

}  // namespace nl::cli
