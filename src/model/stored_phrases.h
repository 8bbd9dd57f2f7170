#pragma once
// Facts that are stored as text, because Nomad's records have no field for them. The state holds
// what every earlier release has written, so these phrases must not change.

#include "model/allocation/event_cause.h"
#include "model/allocation/unreleased_image.h"
#include "model/node.h"
#include "model/runs/submitter_notes.h"
#include "model/volume_backup.h"

#include <string>
#include <string_view>

namespace nl::model {

inline bool is_pull_retry(const TaskEvent& event) {
    return event.type == "Driver" && event.driver_message.contains(kPullRetryPhrase);
}

inline bool reports_unreleased_image(const TaskEvent& event) {
    return event.driver_message.ends_with(kUnreleasedImagePhrase);
}

/// Returns the background processes that the event reports as killed, or "".
inline std::string killed_leftovers(const TaskEvent& event) {
    return event.driver_message.starts_with(kKilledLeftoversMessage)
               ? event.driver_message.substr(kKilledLeftoversMessage.size())
               : "";
}

/// Returns the latest event that changed whether the node takes work, or null. Its details have the
/// reason and the user, if a reason was given.
inline const NodeEvent* last_eligibility_event(const Node& node) {
    const NodeEvent* out = nullptr;
    for (const NodeEvent& event : node.events) {
        if (event.message.starts_with("Node marked as") || event.subsystem == "Drain") {
            out = &event;
        }
    }
    return out;
}

inline bool is_unrestorable_backup(std::string_view error) {
    return error.starts_with(kUnrestorableBackupPrefix);
}

/// Begins the error of a backup that would have succeeded with `volume backup -file-by-file`.
inline constexpr std::string_view kInconsistentBackupError = "the stored backup is inconsistent: ";

inline bool is_inconsistent_backup(std::string_view error) {
    return error.starts_with(kInconsistentBackupError);
}

/// The error that a backup task reports for an empty volume below feature level 10.
inline constexpr std::string_view kEmptyVolumeError =
    "the volume is empty: there is nothing to back up";

inline bool is_empty_volume_error(std::string_view error) {
    return error.contains(kEmptyVolumeError);
}

}  // namespace nl::model
