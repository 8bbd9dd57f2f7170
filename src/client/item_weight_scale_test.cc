#include "client/item_weight_scale.h"

#include <gtest/gtest.h>

namespace nl::client {
namespace {

TEST(ItemWeightScale, FollowsWhatOtherTasksReserve) {
    model::Node node;
    auto& cpu = node.node_resources.ensure().cpu.ensure();
    cpu.cpu_shares = 32'000;
    cpu.total_cpu_cores = 32;
    const auto service = [](std::uint64_t number, std::int64_t mhz) {
        model::Allocation alloc;
        alloc.id = Uuid::derived(Uuid{}, number);
        alloc.allocated_resources.ensure().tasks["web"].cpu.ensure().cpu_shares = mhz;
        return alloc;
    };
    ItemWeightScale scale;
    scale.add(service(1, 2000));
    EXPECT_FALSE(scale.take_change(node).has_value());
    scale.add(service(2, 14'000));
    scale.add(service(2, 14'000));
    EXPECT_EQ(scale.take_change(node).value_or(0), model::kFullWeightScale / 8);
    EXPECT_FALSE(scale.take_change(node).has_value());
    scale.remove(service(2, 0).id);
    EXPECT_EQ(scale.take_change(node).value_or(0), model::kFullWeightScale);
}

}  // namespace
}  // namespace nl::client
