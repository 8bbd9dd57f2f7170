#include "base/contain.h"

#include "base/check.h"
#include "base/fields.h"
#include "base/in_progress.h"
#include "base/testing/contained_failures.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <mutex>
#include <optional>
#include <vector>

namespace nl {
namespace {

TEST(Contain, ReturnsTheResult) {
    EXPECT_EQ(contain("test", [] { return 7; }), 7);
}

TEST(Contain, TurnsAFailedAssertionIntoAnErrorAndRunsDestructors) {
    const ContainedFailures failures;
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
    EXPECT_EQ(failures.count, 1);
    EXPECT_GT(failures.frames, 3U);
}

TEST(Contain, CatchesExceptionsOfTheStandardLibraryAndEmptyBoxes) {
    const ContainedFailures failures;
    EXPECT_FALSE(contain("test", [] { return std::vector<int>().at(1); }));
    EXPECT_FALSE(contain("test", [] { return *Box<int>(); }));
    EXPECT_FALSE(contain("test", [] { return Box<std::vector<int>>()->size(); }));
    EXPECT_EQ(failures.count, 3);
}

TEST(Contain, AFailureReleasesLocks) {
    const ContainedFailures failures;
    std::mutex mutex;
    EXPECT_FALSE(contain("test", [&mutex] {
        const std::lock_guard lock(mutex);
        return *Box<int>();
    }));
    EXPECT_TRUE(std::unique_lock(mutex, std::try_to_lock).owns_lock());
}

TEST(Contain, AFailedInitializerOfALocalStaticRunsAgain) {
    const ContainedFailures failures;
    Box<int> source;
    const auto read_once = [&source] {
        static const int kValue = *source;
        return kValue;
    };
    EXPECT_FALSE(contain("test", read_once));
    source = 7;
    EXPECT_EQ(contain("test", read_once), 7);
}

TEST(Contain, AFailureEndsOnlyTheInnermostCall) {
    const ContainedFailures failures;
    bool continued = false;
    const auto outer = contain("outer", [&continued] {
        continued = !contain("inner", [] { NL_UNREACHABLE(); });
        NL_UNREACHABLE();
    });
    EXPECT_TRUE(continued);
    EXPECT_FALSE(outer);
}

TEST(ContainDeathTest, AssertionsOutsideStillAbort) {
    const ContainedFailures failures;
    EXPECT_FALSE(contain("test", [] { NL_UNREACHABLE(); }));
    EXPECT_DEATH(NL_UNREACHABLE(), "assertion failed");
}

TEST(ContainDeathTest, FailedChecksOfTheStandardLibraryAbort) {
    const ContainedFailures failures;
    const std::vector<int> none;
    const std::optional<int> empty;
    EXPECT_DEATH(std::ignore = contain("test", [&none] { return none[0]; }), "Assertion");
    EXPECT_DEATH(std::ignore = contain("test", [&empty] { return *empty; }), "Assertion");
}

TEST(ContainDeathTest, WithoutAHandlerEveryFailureAborts) {
    const std::vector<int> none;
    EXPECT_DEATH(std::ignore = contain("test", [] { NL_UNREACHABLE(); }), "assertion failed");
    EXPECT_DEATH(std::ignore = contain("test", [&none] { return none.at(1); }), "out_of_range");
}

}  // namespace
}  // namespace nl
