#pragma once
// What `job submit` records so that a result is never taken for more than it is.

#include "model/job/job_records.h"

#include <span>

namespace nl::model {

/// A job with this key in its meta fails an item whose background work has to be killed.
inline constexpr const char* kBackgroundFailsMeta = "label.fails-on-background";
/// A new value under this key makes a resumed job a new version, although nothing else changes.
inline constexpr const char* kRerunMeta = "label.rerun";
/// The key in a scaling event's meta that has the stamps of an array's files
/// (cli/submit/input_stamps.h). Unlike the job, such an event is not sent to the nodes.
inline constexpr const char* kInputStampsMeta = "nomad_lite_input_stamps";

/// Returns the newest stamps among the events of the job's group, or null.
inline Value input_stamps(std::span<const ScalingEvent> events) {
    const ScalingEvent* newest = nullptr;
    for (const ScalingEvent& event : events) {
        if (event.meta.contains(kInputStampsMeta) &&
            (newest == nullptr || newest->create_index < event.create_index)) {
            newest = &event;
        }
    }
    return newest != nullptr ? newest->meta.at(kInputStampsMeta) : Value();
}

}  // namespace nl::model
