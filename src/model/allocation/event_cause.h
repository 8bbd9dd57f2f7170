#pragma once
// Stores a FailureCause in a task event, as Details["failure_cause"]. Details is a free-form map in
// Nomad's API, so its clients accept the entry.

#include "base/failure_cause.h"
#include "model/allocation/task_state.h"

#include <string_view>

namespace nl::model {

// Driver progress messages and the keys of AllocMetric are plain strings in Nomad's API, with no
// field for a cause. These phrases identify them. They are stored, so they must not change.
inline constexpr std::string_view kPullRetryPhrase = "; trying again";
inline constexpr std::string_view kDataOnNodePhrase = "its data is on node";
inline constexpr std::string_view kVolumeClaimedPhrase = "is claimed on node";
inline constexpr std::string_view kOneWriterPhrase = "allows only one writer";
inline constexpr std::string_view kNodeUnreachablePhrase =
    "no connection between the node and the servers";

/// This key of an event's details is "true" if a template or its script has failed the task.
inline constexpr const char* kTemplateFailedDetail = "template_failed";

/// Returns the event with the cause recorded. A cause that has no stored name is not recorded.
TaskEvent with_failure_cause(TaskEvent event, FailureCause cause);

/// Returns the failure cause recorded in the event, or Unknown if there is none or only a newer
/// version knows it.
FailureCause recorded_failure_cause(const TaskEvent& event);

}  // namespace nl::model
