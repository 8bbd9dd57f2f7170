#pragma once
// The reason of an error that another process has sent. A reason travels as its name, in a response
// header or a field of an RPC. Nomad and releases before 0.7.0 send only text, which this file
// alone translates.

#include "base/error_reason.h"

#include <string>
#include <string_view>

namespace nl::request {

inline constexpr std::string_view kReasonHeader = "x-nomad-lite-reason";

/// Returns the name under which a reason travels, or "" for one that stays in its process.
std::string reason_name(ErrorReason reason);

/// Returns the reason that `name` stands for. If the sender gave no name that this release knows,
/// returns the reason that its `message` is known to mean, or None.
ErrorReason received_reason(std::string_view name, std::string_view message);

/// Returns an error that has arrived with these parts.
Error received_error(ErrorCode code, std::string message, std::string_view name);

}  // namespace nl::request
