#pragma once
// Errors as HTTP answers: plain text, no newline, the status by the error's code, or, where Nomad's
// routes give another one, by `HttpError`. Some texts fix their status whatever the code.

#include "api/request.h"
#include "base/error_reason.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace nl::api {

/// The status for a code; the one exhaustive switch.
std::int64_t http_status(ErrorCode code);

/// A plain-text answer. The four texts that Nomad maps to 403 or 400 by their ending do so here.
Response text_response(std::int64_t status, std::string text);
/// The error's message and reason, with the status of its code or with `status`.
Response error_response(const Error& error);
Response error_response(std::int64_t status, const Error& error);
/// Names the reason in a header, if it is one that clients can decide by.
Response with_reason(ErrorReason reason, Response response);
Response no_leader_response();

/// A JSON body; headers of reads and writes are added by the caller.
Response json_response(std::string json);
Response empty_response();

inline constexpr std::string_view kPermissionDenied = "Permission denied";
inline constexpr std::string_view kTokenNotFound = "ACL token not found";
inline constexpr std::string_view kInvalidMethod = "Invalid method";
inline constexpr std::string_view kNoLeader = "No cluster leader";
inline constexpr std::string_view kEnterpriseOnly = "Nomad Enterprise only endpoint";

}  // namespace nl::api
