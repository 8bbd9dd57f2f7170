#pragma once
// Marks a request that came through a team's socket. A member's proof counts only in such a
// request.

#include <string_view>

namespace nl::api {

/// The request's `peer` is this, followed by the UID that the kernel reports.
inline constexpr std::string_view kMemberPeerPrefix = "uid ";

}  // namespace nl::api
