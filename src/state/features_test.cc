#include "state/features.h"

#include "state/commands/settings.h"
#include "state/testing/world.h"

#include <gtest/gtest.h>

namespace nl::state {
namespace {

TEST(Features, AClusterBeginsWithTheFirstReleaseAndNeverGoesBack) {
    testing::World w;
    EXPECT_EQ(feature_level(w.store.snapshot()), 1U);
    commands::ClusterMetaSet command;
    command.feature_level = 2;
    ASSERT_TRUE(w.apply(command).result);
    command.feature_level = 1;
    ASSERT_TRUE(w.apply(command).result);
    EXPECT_EQ(feature_level(w.store.snapshot()), 2U);
}

TEST(Features, WhatReleasedServersWriteOtherwiseWaitsForTheLevel) {
    const auto write = [](testing::World& w) {
        w.add_node(1);
        commands::SchedulerConfigSet config;
        config.config.scheduler_algorithm = "spread";
        ASSERT_TRUE(w.apply(config).result);
    };
    const auto node_class = [](testing::World& w) {
        return (*w.store.snapshot().nodes().begin()).computed_class;
    };
    testing::World mixed;
    write(mixed);
    EXPECT_EQ(node_class(mixed).size(), 19U) << node_class(mixed);
    EXPECT_EQ(mixed.store.snapshot().scheduler_config().create_index, Index(0));

    testing::World w;
    commands::ClusterMetaSet command;
    command.feature_level = 4;
    ASSERT_TRUE(w.apply(command).result);
    write(w);
    EXPECT_EQ(node_class(w).find_first_not_of("0123456789", 3), std::string::npos) << node_class(w);
    const model::SchedulerConfiguration config = w.store.snapshot().scheduler_config();
    EXPECT_EQ(config.create_index, config.modify_index);
}

TEST(Features, ACommandOfALaterVersionIsKnownAsSuch) {
    EXPECT_TRUE(Store::understands(CommandType::JobRegister));
    EXPECT_TRUE(Store::understands(static_cast<CommandType>(64)));
    EXPECT_FALSE(Store::understands(static_cast<CommandType>(999)));
}

}  // namespace
}  // namespace nl::state
