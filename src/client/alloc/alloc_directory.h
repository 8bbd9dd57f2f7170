#pragma once
// Decides which of the node's accounts may enter an allocation's directory.

#include "env/task_files.h"
#include "model/allocation/allocation.h"

namespace nl::client {

env::MakeAllocDir alloc_directory(const model::Allocation& alloc);

}  // namespace nl::client
