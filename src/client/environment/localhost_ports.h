#pragma once

#include "model/allocation/allocation.h"
#include "model/job/job.h"

#include <vector>

namespace nl::client {

/// Returns the allocation's ports, followed by those of model/job/localhost_ports.h.
std::vector<model::AllocatedPortMapping> ports_to_map(
    const model::Allocation& alloc, const model::TaskGroup& group
);

}  // namespace nl::client
