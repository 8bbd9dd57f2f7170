#pragma once
// The messages of gRPC, and those that the batch queue's protocol fixes. Only this file reads them.

#include "base/error_reason.h"

#include <string_view>

namespace nl::io {

inline ErrorReason reason_of_grpc_status(ErrorCode code, std::string_view message) {
    if (code == ErrorCode::FailedPrecondition && message.starts_with("Not the leader")) {
        return ErrorReason::NoLeader;
    }
    if (code == ErrorCode::Unavailable && message.starts_with("failed to connect")) {
        return ErrorReason::CannotConnect;
    }
    return code == ErrorCode::Timeout && message == "Deadline Exceeded" ? ErrorReason::NoResponse
                                                                        : ErrorReason::None;
}

/// Returns the address to which a follower refers a client of the batch queue, or "".
inline std::string_view leader_in_grpc_status(std::string_view message) {
    constexpr std::string_view kBefore = "Not the leader. Try ";
    const std::size_t at = message.find(kBefore);
    const std::string_view rest =
        at == std::string_view::npos ? "" : message.substr(at + kBefore.size());
    return rest.substr(0, rest.find_first_of(" \t\r\n,"));
}

}  // namespace nl::io
