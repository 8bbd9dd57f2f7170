// Tests what the servers conclude when nodes report volumes differently from their records.
#include "server/volumes/volume_location.h"

#include "state/commands/records.h"
#include "state/testing/world.h"

#include <gtest/gtest.h>

namespace nl::server {
namespace {

/// The volume "data" is recorded on node 1, which offers it.
class VolumeLocation : public ::testing::Test {
protected:
    VolumeLocation() {
        volume_.namespace_ = "default";
        volume_.id = state::testing::id_of(1).str();
        volume_.name = "data";
        volume_.node_id = state::testing::node(1).id.str();
        volume_.state = model::kVolumeReady;
        volume_.modify_index = Index(1);
        report(1, true);
    }

    void report(std::uint64_t number, bool offers) {
        model::Node node = state::testing::node(number);
        if (offers) {
            node.host_volumes["data"] = {.name = "data", .id = volume_.id};
        }
        world_.apply(state::commands::NodeRegister{node, {}});
    }
    std::string found_on() {
        const state::Snapshot snapshot = world_.store.snapshot();
        const model::Node* node = node_of_moved_volume(snapshot, volume_);
        return node == nullptr ? "" : node->name;
    }
    std::string advice() {
        world_.apply(state::commands::HostVolumeUpsert{.rows = {volume_}});
        model::Job job = state::testing::job("db");
        job.task_groups[0].volumes["data"] = {.type = "host", .source = "data"};
        return advice_for_unusable_volume(world_.store.snapshot(), job);
    }

    state::testing::World world_;
    model::HostVolume volume_;
};

TEST_F(VolumeLocation, AVolumeThatItsNodeHasLostIsUnavailable) {
    EXPECT_EQ(shown_volume_state(world_.store.snapshot(), volume_), "ready");
    report(1, false);
    EXPECT_EQ(shown_volume_state(world_.store.snapshot(), volume_), "unavailable");
    // The node has yet to report a new volume.
    volume_.modify_index = world_.index.next();
    EXPECT_EQ(shown_volume_state(world_.store.snapshot(), volume_), "ready");
}

TEST_F(VolumeLocation, AVolumeIsFoundOnTheNodeThatOffersIt) {
    report(2, true);
    EXPECT_EQ(found_on(), "");
    report(1, false);
    EXPECT_EQ(found_on(), "node-2");
}

TEST_F(VolumeLocation, TheSourceOfAMoveIsNeverTakenForTheCurrentCopy) {
    report(2, true);
    report(1, false);
    volume_.stale_node_id = state::testing::node(2).id.str();
    EXPECT_EQ(found_on(), "");
    volume_.stale_node_id.clear();
    volume_.modify_index = world_.index.next();
    EXPECT_EQ(found_on(), "");
}

TEST_F(VolumeLocation, ACopyThatARestoreHasReplacedOrIsFillingIsNeverTakenForTheCurrentOne) {
    report(1, false);
    report(2, true);
    mark_superseded(volume_, state::testing::node(2).id.str());
    EXPECT_EQ(found_on(), "");
    model::Node filling = state::testing::node(3);
    filling.host_volumes["data"] = {.name = "data", .id = volume_.id, .restoring = true};
    world_.apply(state::commands::NodeRegister{filling, {}});
    EXPECT_EQ(found_on(), "");
}

TEST_F(VolumeLocation, TheAdviceNamesWhatKeepsAnExistingVolumeAway) {
    // Without advice, the hint would say to create the volume.
    EXPECT_TRUE(advice().starts_with("Its volumes exist")) << advice();
    volume_.state = model::kVolumeMoving;
    EXPECT_TRUE(advice().contains("volume move")) << advice();
    volume_.state = model::kVolumeReady;
    volume_.node_id = state::testing::node(9).id.str();
    EXPECT_TRUE(advice().contains("volume restore -to NODE data")) << advice();
}

TEST_F(VolumeLocation, AJobThatCreatesItsVolumeIsToldToRunAgain) {
    model::Job job = state::testing::job("db");
    model::VolumeRequest& request = job.task_groups[0].volumes["other"];
    request = {.type = "host", .source = "other"};
    EXPECT_EQ(advice_for_unusable_volume(world_.store.snapshot(), job), "");
    request.create = true;
    const std::string advice = advice_for_unusable_volume(world_.store.snapshot(), job);
    EXPECT_TRUE(advice.contains("Run the job again")) << advice;
}

TEST_F(VolumeLocation, AJobOnAFullNodeIsToldToMoveItsVolume) {
    world_.apply(state::commands::HostVolumeUpsert{.rows = {volume_}});
    model::Job job = state::testing::job("db");
    const auto advice = [&] {
        return advice_for_full_volume_node(world_.store.snapshot(), job, job.task_groups[0].name);
    };
    EXPECT_EQ(advice(), "");
    job.task_groups[0].volumes["data"] = {.type = "host", .source = "data"};
    EXPECT_TRUE(advice().ends_with("nomad-lite volume move data NODE")) << advice();
}

}  // namespace
}  // namespace nl::server
