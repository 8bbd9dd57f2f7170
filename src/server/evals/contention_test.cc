#include "server/evals/contention.h"

#include <gtest/gtest.h>

namespace nl::server {
namespace {

TEST(Contention, IsHighWhileLargePlansAreMostlyRefused) {
    Contention contention;
    EXPECT_FALSE(contention.is_high());
    contention.note(3000, 7000);
    EXPECT_TRUE(contention.is_high());
    int plans = 0;
    while (contention.is_high()) {
        contention.note(10'000, 0);
        ASSERT_LT(++plans, 50);
    }
    EXPECT_GT(plans, 1);
}

TEST(Contention, OneRefusalNowAndThenChangesNothing) {
    Contention contention;
    for (int i = 0; i < 10'000; ++i) {
        contention.note(i % 10 == 0 ? 0 : 1, i % 10 == 0 ? 1 : 0);
        ASSERT_FALSE(contention.is_high());
    }
}

}  // namespace
}  // namespace nl::server
