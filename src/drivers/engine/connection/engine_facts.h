#pragma once
// What a node tells of its docker or podman: whether it answers, its version, and the attributes
// that jobs constrain on (driver.docker.*, driver.podman.*). Blocking.

#include "drivers/engine/connection/http.h"
#include "drivers/engine/options/policy.h"
#include "model/node.h"

#include <optional>

namespace nl::drivers {

/// Whether it answers, and its version. `was_detected`: it answered once.
model::DriverInfo look_at_engine(
    const EngineClient& engine,
    const EnginePolicy& policy,
    Duration timeout,
    bool was_detected,
    const EngineCancel& stop
);

struct EngineDetails {
    StringMap attributes;
    /// It runs as an ordinary user.
    bool rootless{};
};

/// What changes only with the engine itself; podman takes seconds to find it out. Nothing if it did
/// not answer.
std::optional<EngineDetails> engine_details(
    const EngineClient& engine,
    const EnginePolicy& policy,
    Duration timeout,
    const EngineCancel& stop
);

}  // namespace nl::drivers
