#include "drivers/logs/log_shares.h"

#include <gtest/gtest.h>

namespace nl::drivers {
namespace {

using Stays = std::vector<bool>;

TEST(LogShares, TheNamespaceThatHoldsTheMostLosesItsOldestLogs) {
    const std::vector<RetainedLog> logs{{"a", 40}, {"a", 40}, {"a", 20}, {"b", 10}};
    EXPECT_EQ(logs_within_limits(logs, 110, 4), (Stays{true, true, true, true}));
    EXPECT_EQ(logs_within_limits(logs, 100, 4), (Stays{true, true, false, true}));
    EXPECT_EQ(logs_within_limits(logs, 110, 2), (Stays{true, false, false, true}));
    EXPECT_EQ(logs_within_limits(logs, 0, 4), Stays(4));
}

TEST(LogShares, NoRoomStaysUnused) {
    EXPECT_EQ(logs_within_limits({{"a", 60}, {"b", 60}}, 100, 9), (Stays{true, false}));
    EXPECT_EQ(logs_within_limits({{"a", 200}, {"a", 60}}, 100, 9), (Stays{false, true}));
}

}  // namespace
}  // namespace nl::drivers
