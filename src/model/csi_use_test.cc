#include "model/csi_use.h"

#include <gtest/gtest.h>

namespace nl::model {
namespace {

CSIClaim csi_claim(const char* access_mode, bool read_only) {
    return {.read_only = read_only, .access_mode = access_mode, .attachment_mode = "file-system"};
}

TEST(CsiUse, TwoWritersNeedTheConsentOfBoth) {
    const CSIClaim shared = csi_claim("multi-node-multi-writer", false);
    const CSIClaim only_writer = csi_claim("multi-node-single-writer", false);
    const CSIClaim reader = csi_claim("multi-node-reader-only", true);
    EXPECT_FALSE(claims_conflict(shared, shared));
    EXPECT_FALSE(claims_conflict(only_writer, reader));
    EXPECT_TRUE(claims_conflict(only_writer, shared));
    EXPECT_TRUE(claims_conflict(shared, only_writer));
    EXPECT_TRUE(claims_conflict(reader, csi_claim("single-node-writer", true)));
    CSIClaim device = shared;
    device.attachment_mode = kCsiBlockDevice;
    EXPECT_TRUE(claims_conflict(shared, device));
}

TEST(CsiUse, AnAllocationMayRepeatItsOwnClaim) {
    CSIClaim wanted = csi_claim("single-node-writer", false);
    const std::vector held{wanted};
    EXPECT_EQ(conflicting_claim(held, wanted), nullptr);
    wanted.alloc_id = Uuid::derived({}, 1);
    EXPECT_EQ(conflicting_claim(held, wanted), held.data());
}

TEST(CsiUse, RequestsForOneVolumeAreWritableIfAnyIs) {
    TaskGroup group;
    for (const char* name : {"a", "b", "c"}) {
        group.volumes[name].type = "csi";
        group.volumes[name].source = "data";
        group.volumes[name].per_alloc = true;
        group.volumes[name].read_only = true;
    }
    group.volumes["b"].read_only = false;
    group.volumes["local"].type = "host";
    const auto requests = csi_requests(group, 2);
    ASSERT_EQ(requests.size(), 1U);
    EXPECT_FALSE(requests.at("data[2]").read_only);
}

TEST(CsiUse, NamesCannotLeaveThePluginDirectory) {
    EXPECT_EQ(csi_staging_path("..", "../a%", "rw"), "staging/%2E%2E/..%2Fa%25/rw");
}

TEST(CsiUse, RedactsSecretsAndMountFlags) {
    CSIVolume volume{.secrets = {{"password", "secret"}}};
    volume.mount_options.ensure().mount_flags = {"password=secret"};
    const CSIVolume shown = redacted(volume);
    EXPECT_TRUE(shown.secrets.empty());
    EXPECT_EQ(shown.mount_options->mount_flags, std::vector<std::string>{"[REDACTED]"});
}

}  // namespace
}  // namespace nl::model
