#include "base/calendar.h"

#include <gtest/gtest.h>

namespace nl::calendar {
namespace {

TEST(Calendar, ReachesBeyondWallTime) {
    EXPECT_EQ(to_seconds({.year = 1}), -62'135'596'800);
    const CivilTime last = from_seconds(253'402'300'799);
    EXPECT_EQ(last.year, 9'999);
    EXPECT_EQ(month_name(last.month), "December");
    EXPECT_EQ(last.day, 31);
    EXPECT_EQ(weekday_name(weekday(last)), "Friday");
}

TEST(Calendar, CountsBackFromTheEpoch) {
    const CivilTime before = from_seconds(-1);
    EXPECT_EQ(before.year, 1'969);
    EXPECT_EQ(before.second, 59);
    EXPECT_EQ(weekday_name(weekday(before)), "Wednesday");
}

TEST(Calendar, KnowsLeapYears) {
    EXPECT_EQ(days_in_month(2'000, 2), 29);
    EXPECT_EQ(days_in_month(2'100, 2), 28);
    EXPECT_EQ(
        to_seconds({.year = 2'023, .month = 2, .day = 29}),
        to_seconds({.year = 2'023, .month = 3, .day = 1})
    );
}

}  // namespace
}  // namespace nl::calendar
