#include "model/runs/node_faults.h"

#include <algorithm>

namespace nl::model {
namespace {

constexpr Duration kFaultDelayMin = seconds(2);
constexpr Duration kFaultDelayMax = minutes(5);
/// If no start has failed for this long after the delay, the node has worked, been busy or been
/// down, so the fault has not lasted.
constexpr Duration kFaultConfirmationTimeout = minutes(2);

bool is_fault_current(const NodeFault& fault, WallTime now) {
    return !fault.first_time.is_zero() && now <= fault.retry_time + kFaultConfirmationTimeout;
}

}  // namespace

std::string node_fault_of(const Map<TaskState>& tasks) {
    for (const auto& [name, task] : tasks) {
        for (const TaskEvent& event : task.events) {
            const auto reason = event.details.find(kNodeFaultDetail);
            if (reason != event.details.end()) {
                return reason->second;
            }
        }
    }
    return "";
}

void extend_fault(NodeFault& fault, WallTime now) {
    if (!is_fault_current(fault, now)) {
        fault.first_time = now;
    }
    fault.last_time = now;
    // The delay follows from the fault's age, so items that fail together do not multiply it.
    const Duration half_age{(now - fault.first_time).ns / 2};
    fault.retry_time = now + std::clamp(half_age, kFaultDelayMin, kFaultDelayMax);
    if (const WallTime limit = fault.first_time + kNodeFaultPatience; now < limit) {
        fault.retry_time = std::min(fault.retry_time, limit);
    }
}

bool has_outlasted_patience(const NodeFault& fault, WallTime now) {
    return is_fault_current(fault, now) && now >= fault.first_time + kNodeFaultPatience;
}

}  // namespace nl::model
