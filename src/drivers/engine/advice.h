#pragma once
// The messages of Docker, Podman and their registries, which only this file reads. It finds their
// reasons, and adds hints to them for task events. The original error is always preserved.

#include "base/error_reason.h"

#include <string>

namespace nl::drivers {

/// Returns `message`, followed by a suggested fix if one is known.
std::string with_advice(const std::string& message);

/// Returns NameTaken, DuplicateMount or None for a failure to create a container.
ErrorReason reason_of_create_error(const Error& error);

/// Returns LoginRefused, TokenServiceFailed or None for a failed pull. Engines report these with
/// several statuses, and within a stream that began well, so only the registry's words tell.
ErrorReason reason_of_pull_error(const Error& error);

}  // namespace nl::drivers
