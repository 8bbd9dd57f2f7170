#include "state/apply/node_faults.h"

#include "model/runs/node_faults.h"
#include "model/runs/submission.h"
#include "state/apply/applied_level.h"

#include <algorithm>

namespace nl::state {
namespace {

constexpr std::size_t kFaultReasonBytesMax = 1024;

}  // namespace

void record_node_fault(Applying& a, const AllocView& before, const model::AllocStatus& report) {
    const bool ends_item = model::runs_as_submitter(before.group()) && !before.terminal() &&
                           model::is_terminal(report.client_status);
    if (!ends_item || feature_level(a.tables()) < kNodeFaultsLevel) {
        return;
    }
    model::JobSummary* summary = a.summary(before.namespace_(), before.job_id());
    if (summary == nullptr) {
        return;
    }
    std::vector<model::NodeFault>& faults = summary->node_faults;
    auto fault = std::ranges::find(faults, before.node_id(), &model::NodeFault::node_id);
    const std::string reason = model::node_fault_of(report.task_states);
    if (reason.empty()) {
        // An item that was placed before the fault says nothing about it.
        if (fault != faults.end() && WallTime{before.create_time()} >= fault->last_time) {
            faults.erase(fault);
        }
        return;
    }
    if (fault == faults.end()) {
        fault =
            faults.insert(fault, {.node_id = before.node_id(), .node_name = before.node_name()});
    }
    fault->reason = reason.substr(0, kFaultReasonBytesMax);
    model::extend_fault(*fault, a.time());
    if (report.client_status == model::AllocClientStatus::Failed) {
        // The leader has given up, so the remaining items fail without a delay.
        fault->retry_time = a.time();
    }
}

}  // namespace nl::state
