#include "cli/submit/here_limits.h"

#include <gtest/gtest.h>

#include <utility>

namespace nl::cli {
namespace {

model::SubmitterNode two_core_node(std::int64_t free_mb, bool is_ready = true, bool is_new = true) {
    return {.ready = is_ready, .cores = 2, .shares_cores = is_new, .free_memory_mb = free_mb};
}

using LimitAndReservation = std::pair<std::int64_t, std::int64_t>;

LimitAndReservation default_memory(
    const std::vector<model::SubmitterNode>& nodes, const ItemLimits& given = {}
) {
    const ItemLimits limits = with_default_memory(given, nodes);
    return {limits.memory_mb.value_or(0), limits.reserved_memory_mb.value_or(0)};
}

TEST(HereLimits, ItemsLeaveAFixedAmountOrAQuarter) {
    EXPECT_EQ(default_memory({two_core_node(4096)}), LimitAndReservation(2048, 1792));
    EXPECT_EQ(default_memory({two_core_node(800)}), LimitAndReservation(400, 300));
    EXPECT_EQ(default_memory({two_core_node(-5)}), LimitAndReservation(64, 10));
}

TEST(HereLimits, TheDefaultFollowsTheCores) {
    const std::vector<model::SubmitterNode> nodes{two_core_node(4096)};
    EXPECT_EQ(default_memory(nodes, {.cpus = 2}), LimitAndReservation(4096, 3584));
    EXPECT_EQ(default_memory(nodes, {.cpus = 1, .millicores = 250}), LimitAndReservation(512, 448));
    EXPECT_EQ(default_memory(nodes, {.max_parallel = 20}), default_memory(nodes));
    EXPECT_EQ(default_memory(nodes, {.memory_mb = 100}), LimitAndReservation(100, 0));
}

TEST(HereLimits, OnlyASmallerNodeThatCanRunItemsLowersTheDefault) {
    const model::SubmitterNode large = two_core_node(16384);
    EXPECT_EQ(default_memory({large, two_core_node(2048)}).first, 1024);
    EXPECT_EQ(default_memory({large, two_core_node(2048, false)}).first, 8192);
    EXPECT_EQ(default_memory({large, two_core_node(200)}).first, 8192);
    EXPECT_EQ(default_memory({two_core_node(500), two_core_node(400)}).first, 200);
}

TEST(HereLimits, WithAnOlderNodeTheWholeLimitIsReserved) {
    EXPECT_EQ(
        default_memory({two_core_node(4096), two_core_node(4096, true, false)}),
        LimitAndReservation(2048, 0)
    );
}

}  // namespace
}  // namespace nl::cli
