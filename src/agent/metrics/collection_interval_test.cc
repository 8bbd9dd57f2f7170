#include "agent/metrics/collection_interval.h"

#include <gtest/gtest.h>

namespace nl::agent {
namespace {

TEST(CollectionInterval, GrowsWithLastingCostAndNotWithOneStall) {
    CollectionInterval interval;
    const auto after = [&](Duration took) { return interval.after(took, seconds(1)); };
    EXPECT_EQ(after(milliseconds(1)), seconds(1));
    EXPECT_EQ(after(seconds(2)), seconds(1));
    EXPECT_EQ(after(milliseconds(1)), seconds(1));
    EXPECT_EQ(after(milliseconds(50)), seconds(1));
    EXPECT_EQ(after(milliseconds(50)), seconds(10));
    EXPECT_EQ(after(milliseconds(1)), seconds(1));
}

}  // namespace
}  // namespace nl::agent
