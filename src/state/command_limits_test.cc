// Tests the store's validation of commands before proposal, and what it retains and frees
// afterwards.

#include "state/commands/region_job.h"
#include "state/commands/settings.h"
#include "state/features.h"
#include "state/testing/world.h"
#include "state/watch.h"

#include <gmock/gmock.h>

namespace nl::state {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::World;

TEST(CommandLimits, ValidationAndApplyAgreeOnTheDepthOfReleases) {
    commands::JobScale scale{.namespace_ = "default", .job_id = "web"};
    Value nested("leaf");
    int accepted = 0;
    for (int depth = 1; depth <= 100; ++depth) {
        Value::List list;
        list.push_back(std::move(nested));
        nested = Value(std::move(list));
        scale.event.meta["deep"] = nested;
        const auto valid = Store::validate(make_command(scale, {}));
        EXPECT_EQ(valid.has_value(), World().apply(scale).result.has_value()) << depth;
        accepted += valid ? 1 : 0;
        if (!valid) {
            EXPECT_EQ(valid.error().code, ErrorCode::InvalidArgument);
            EXPECT_THAT(valid.error().message, HasSubstr("64 levels"));
        }
    }
    EXPECT_GE(accepted, 48);
    EXPECT_LT(accepted, 64);
}

TEST(CommandLimits, CommandsThatWouldStopServersAreInvalid) {
    EXPECT_TRUE(Store::validate(make_command(commands::Noop{}, {})));
    EXPECT_FALSE(Store::validate({.type = static_cast<CommandType>(9999)}));
    EXPECT_FALSE(Store::validate({.type = CommandType::JobRegister, .body = Blob{"\xff\xff\xff"}}));
    const commands::ClusterMetaSet newer{.feature_level = kFeatureLevel + 1};
    EXPECT_FALSE(Store::validate(make_command(newer, {})));
}

TEST(CommandLimits, ARegionJobMustRegisterItsOwnJob) {
    commands::RegionJobPut put;
    put.row.namespace_ = "default";
    put.row.job_id = "web";
    put.row.job = std::make_shared<const model::Job>(testing::job("web"));
    put.registration.ensure().job = std::make_shared<const model::Job>(testing::job("other"));
    EXPECT_FALSE(World().apply(put).result);
}

TEST(CommandLimits, AWatchMayHaveAKeyForEachClaimOfAVolume) {
    std::vector<WatchKey> keys;
    for (std::uint64_t i = 0; i < 4 * WatchRegistry::kMaxKeys; ++i) {
        keys.push_back(watch_row(TableId::Nodes, testing::node(i).id));
    }
    WatchRegistry watches;
    ASSERT_TRUE(watches.add(1, keys, Index(0)));
    std::vector<WatchId> woken;
    watches.notify(World().add_node(keys.size() - 1), woken);
    EXPECT_THAT(woken, ElementsAre(1U));
}

TEST(CommandLimits, VersionsInUseAreNotPruned) {
    World world;
    world.apply(commands::ClusterMetaSet{.feature_level = kFeatureLevel});
    world.add_node(1);
    const auto update = [&](std::int64_t count, std::uint32_t kept) {
        world.apply(commands::JobRegister{
            .job = std::make_shared<const model::Job>(testing::job("web", count)),
            .keep_versions = kept
        });
        const Snapshot snapshot = world.store.snapshot();
        std::vector<std::uint64_t> versions;
        for (const JobVersionRow& row : snapshot.job_versions("default", "web")) {
            versions.push_back(row.job->version);
        }
        std::ranges::sort(versions);
        return versions;
    };
    const auto mark_stable = [&](std::uint64_t version) {
        world.apply(commands::JobStability{
            .namespace_ = "default", .job_id = "web", .version = version, .stable = true
        });
    };
    update(1, 1);
    mark_stable(0);
    EXPECT_THAT(update(2, 1), ElementsAre(0U, 1U)) << "the current version stays";
    const Uuid running = world.place("web", 1, 1).front();
    EXPECT_THAT(update(3, 1), ElementsAre(0U, 1U, 2U)) << "an allocation runs version 1";
    world.report(running, model::AllocClientStatus::Complete);
    mark_stable(2);
    EXPECT_THAT(update(1, 2), ElementsAre(0U, 3U)) << "version 3 is a rollback to version 0";
}

TEST(CommandLimits, ANodeKeepsTheReasonOfItsDrainUntilThatEnds) {
    World world;
    world.apply(commands::ClusterMetaSet{.feature_level = kFeatureLevel});
    world.add_node(1);
    const Uuid id = testing::node(1).id;
    const auto oldest_after = [&](const model::NodeEvent& event) {
        world.apply(commands::NodeEventsAdd{{{id, event}}});
        for (std::size_t i = 0; i < 2 * commands::kMaxNodeEvents; ++i) {
            world.apply(commands::NodeEventsAdd{{{id, {}}}});
        }
        const Snapshot now = world.store.snapshot();
        EXPECT_EQ(now.node(id)->events.size(), commands::kMaxNodeEvents);
        return now.node(id)->events.front().message;
    };
    model::NodeEvent change;
    change.message = "Node marked as ineligible for scheduling";
    change.details["reason"] = "new disk";
    EXPECT_EQ(oldest_after(change), change.message);
    change.message = "Node marked as eligible for scheduling";
    change.details.clear();
    EXPECT_EQ(oldest_after(change), "");
}

TEST(CommandLimits, RetentionShowsASnapshotThatIsHeld) {
    World world;
    world.add_node(1);
    Snapshot held = world.store.snapshot();
    const auto write = [&] {
        world.apply(commands::NodeEventsAdd{{{testing::node(1).id, {}}}});
        return Store::retention(world.store.snapshot());
    };
    for (int i = 0; i < 100; ++i) {
        write();
    }
    EXPECT_EQ(write().live_versions, 2U);
    EXPECT_GT(write().retired_objects, 100U);
    held = {};
    EXPECT_EQ(write().live_versions, 1U);
    EXPECT_LT(write().retired_objects, 10U);
}

}  // namespace
}  // namespace nl::state
