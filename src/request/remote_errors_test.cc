#include "request/remote_errors.h"

#include "request/vault_messages.h"

#include <gtest/gtest.h>

#include <vector>

namespace nl::request {
namespace {

using enum ErrorReason;

/// What Nomad and releases up to 0.6.0 send. These texts do not follow a change of today's
/// messages.
std::vector<std::pair<const char*, ErrorReason>> recorded_messages() {
    return {
        {"No cluster leader", NoLeader},
        {"rpc error: No cluster leader", NoLeader},
        {"No path to region", UnknownRegion},
        {"ACL support disabled", AclDisabled},
        {"Enforcing job modify index 7: job exists with conflicting job modify index: 9",
         JobIndexConflict},
        {"Job must be specified", JobMissing},
        {"attempting to modify locked variable", VariableLocked},
        {"this machine is a copy of a running node, which is at 10.0.0.2:4646", ClonedNode},
        {"this cluster has no backup store: configure an S3 bucket or a shared directory",
         NoBackupStore},
        {"the job's outputs are on unreachable nodes: b", OutputsUnreachable},
        {"the restart goes on, but has taken more than 5m0s and still waits for task \"web\"",
         RestartContinues},
        {"Unknown allocation \"5f\": its logs were deleted to free disk space", LogsDeleted},
        {"Unknown allocation \"5f\"", UnknownAllocation},
        {"node 5f is not connected", NodeNotConnected},
        {"the connection to node 5f was lost", NodeNotConnected},
        {"stat /data/alloc/5f/x: no such file or directory", NoSuchFile},
        {"stat local/file/x: Not a directory", NotADirectory},
        {"no service is published at shop.example.com/", SiteNotPublished},
        {"alloc lookup failed: index error: UUID must be 36 characters", MalformedId},
        {"index error: Invalid UUID: encoding/hex: invalid byte: U+0077 'w'", MalformedId},
        {"plugin does not support listing volumes", Unsupported},
    };
}

TEST(RemoteErrors, TheTextOfAnEarlierReleaseHasItsReason) {
    for (const auto& [message, reason] : recorded_messages()) {
        EXPECT_EQ(received_reason("", message), reason) << message;
    }
    EXPECT_EQ(received_reason("", "job not found"), None);
}

TEST(RemoteErrors, ANameOutranksAnyText) {
    for (const auto& [unused, reason] : recorded_messages()) {
        for (const auto& [message, other] : recorded_messages()) {
            EXPECT_EQ(received_reason(reason_name(reason), message), reason) << message;
        }
    }
}

TEST(RemoteErrors, ALaterReleaseMayKnowMoreNames) {
    EXPECT_EQ(received_reason("leader-elsewhere", "No cluster leader"), NoLeader);
    EXPECT_EQ(received_reason("leader-elsewhere", "ask again"), None);
}

TEST(RemoteErrors, AServersOwnFailureToConnectIsNotItsClients) {
    EXPECT_EQ(reason_name(CannotConnect), "");
}

TEST(VaultMessages, KeysThatVaultCannotFetch) {
    EXPECT_EQ(reason_of_vault_setup_error("error checking jwks URL"), JwksUnreachable);
    EXPECT_EQ(reason_of_vault_setup_error("path is already in use at jwt-nomad/"), None);
}

}  // namespace
}  // namespace nl::request
