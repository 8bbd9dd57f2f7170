// Covers the claim cases that the simulation in sim/lives/job_volumes.cc does not reach.
#include "model/csi_use.h"
#include "server/testing/cluster.h"
#include "state/commands/csi.h"
#include "state/commands/records.h"
#include "state/commands/settings.h"

#include <gtest/gtest.h>

#include <string>

namespace nl::server {
namespace {

namespace commands = state::commands;

class VolumeClaimsTest : public ::testing::Test {
protected:
    VolumeClaimsTest() {
        cluster_.lead();
        model::Node node = sched::testing::make_node(Uuid::derived(Uuid{}, 1), "n1", 4000, 8000);
        node.csi_node_plugins["files"].healthy = true;
        node.csi_node_plugins["files"].node_info.ensure().id = "n1";
        cluster_.add_node(node);
        model::CSIVolume volume{.id = "data", .namespace_ = "default"};
        volume.plugin_id = "files";
        volume.requested_capabilities = {{"file-system", "single-node-writer"}};
        EXPECT_TRUE(cluster_.command(commands::CsiVolumeUpsert{{volume}}));
    }

    void run_writer() {
        model::Job job = sched::testing::make_job("db", "service", 1);
        job.task_groups[0].volumes["data"] = {
            .type = "csi",
            .source = "data",
            .access_mode = "single-node-writer",
            .attachment_mode = "file-system"
        };
        cluster_.run_job(job);
        cluster_.advance(seconds(1));
    }
    model::CSIVolume volume() { return *cluster_.snapshot().csi_volume("default", "data"); }
    commands::CsiClaimsChange change() { return {"default", "data", volume().modify_index}; }

    testing::Cluster cluster_;
};

TEST_F(VolumeClaimsTest, NoneIsTakenWhileTheVolumeIsBeingDeleted) {
    commands::CsiClaimsChange close = change();
    close.closed_until = cluster_.wall + minutes(3);
    ASSERT_TRUE(cluster_.command(close));
    run_writer();
    cluster_.advance(minutes(2));
    EXPECT_TRUE(volume().kept.claims.empty());
    // The deletion never completed.
    cluster_.advance(minutes(2));
    EXPECT_EQ(volume().kept.claims.size(), 1U);
}

TEST_F(VolumeClaimsTest, TheStateRefusesASecondWriterAndWhatWasMadeOfAnOlderVolume) {
    commands::CsiClaimsChange stale = change();
    run_writer();
    stale.remove = cluster_.live("db");
    EXPECT_EQ(cluster_.command(stale).error().code, ErrorCode::Conflict);

    commands::CsiClaimsChange second = change();
    second.put = volume().kept.claims;
    second.put.at(0).alloc_id = Uuid::derived(Uuid{}, 7);
    EXPECT_EQ(cluster_.command(second).error().message, "volume max claims reached");
    EXPECT_FALSE(cluster_.command(commands::CsiVolumeRemove{"default", "data", true}));

    // A new specification leaves the claim alone.
    commands::CsiVolumePut put{volume()};
    put.volume.kept = {};
    ASSERT_TRUE(cluster_.command(put));
    EXPECT_NE(model::claim_of(volume(), stale.remove.at(0)), nullptr);
}

}  // namespace
}  // namespace nl::server
