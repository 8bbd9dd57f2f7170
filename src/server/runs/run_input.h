#pragma once
// What an allocation of a workflow takes from its run: the item that it works on, what the steps
// before it gave, and where those are that serve it. Added when it goes to its node. Pure.

#include "protocol/node_session.h"
#include "state/snapshot.h"

namespace nl::server {

void add_run_input(protocol::AllocChanges& changes, const state::Snapshot& snapshot);

}  // namespace nl::server
