#pragma once
// The CPU that views of capacity show for a task.

#include "model/allocation/allocation.h"

#include <cstdint>

namespace nl::model {

/// Returns the MHz of the task's ItemCores. The scheduler leaves them out of a node's capacity,
/// because items share their cores with services.
inline std::int64_t item_cpu(const AllocatedTaskResources& task) {
    return task.cpu && task.cpu->item_cores ? task.cpu->item_cores->cpu_shares : 0;
}

/// Returns the MHz that the task reserves, including those of ItemCores.
inline std::int64_t reserved_cpu(const AllocatedTaskResources& task) {
    return (task.cpu ? task.cpu->cpu_shares : 0) + item_cpu(task);
}

}  // namespace nl::model
