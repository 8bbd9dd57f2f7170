#include "io/internal/grpc_messages.h"

#include <gtest/gtest.h>

namespace nl::io {
namespace {

TEST(GrpcMessages, FailuresOfTheLibrary) {
    EXPECT_EQ(
        reason_of_grpc_status(
            ErrorCode::Unavailable,
            "failed to connect to all addresses; last error: UNKNOWN: unix:/run/csi.sock: "
            "Connection refused"
        ),
        ErrorReason::CannotConnect
    );
    EXPECT_EQ(
        reason_of_grpc_status(ErrorCode::Timeout, "Deadline Exceeded"), ErrorReason::NoResponse
    );
    // A plugin's own timeout keeps its message.
    EXPECT_EQ(
        reason_of_grpc_status(ErrorCode::Timeout, "context deadline exceeded"), ErrorReason::None
    );
}

}  // namespace
}  // namespace nl::io
