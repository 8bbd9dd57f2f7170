#include "base/contain.h"

#include "base/check.h"
#include "base/in_progress.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <vector>

namespace nl {
namespace {

TEST(Contain, ReturnsTheResult) {
    EXPECT_EQ(contain("test", [] { return 7; }), 7);
}

TEST(Contain, TurnsAFailedAssertionIntoAnErrorAndRunsDestructors) {
    const auto shared = std::make_shared<int>();
    const auto result = contain("test", [&shared] {
        const std::shared_ptr<int> copy = shared;
        const InProgress marker(3);
        NL_ASSERT(copy == nullptr);
    });
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error().code, ErrorCode::Internal);
    EXPECT_THAT(result.error().message, testing::HasSubstr("copy == nullptr"));
    EXPECT_EQ(shared.use_count(), 1);
    EXPECT_EQ(InProgress::current(), nullptr);
}

TEST(Contain, CatchesExceptionsOfTheStandardLibrary) {
    EXPECT_FALSE(contain("test", [] { return std::vector<int>().at(1); }));
}

TEST(ContainDeathTest, AssertionsOutsideStillAbort) {
    EXPECT_FALSE(contain("test", [] { NL_UNREACHABLE(); }));
    EXPECT_DEATH(NL_UNREACHABLE(), "assertion failed");
}

}  // namespace
}  // namespace nl
