#include "base/contain.h"

#include "base/check.h"
#include "base/checked_get.h"
#include "base/in_progress.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>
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

TEST(Contain, CatchesAssertionsOfTheStandardLibrary) {
    const std::vector<int> three(3);
    const auto result = contain("test", [&three] { return three[three.size()]; });
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error().code, ErrorCode::Internal);
    EXPECT_THAT(result.error().message, testing::HasSubstr("size()"));

    const std::optional<int> empty;
    const std::shared_ptr<int> null;
    EXPECT_FALSE(contain("test", [&empty] { return *empty; }));
    EXPECT_FALSE(contain("test", [&null] { return *null; }));
    EXPECT_FALSE(contain("test", [] { return std::clamp(2, 3, 1); }));
}

TEST(Contain, CatchesTheWrongAlternativeOfAVariant) {
    const std::variant<int, char> number = 7;
    EXPECT_EQ(contain("test", [&number] { return checked_get<int>(number); }), 7);
    EXPECT_FALSE(contain("test", [&number] { return checked_get<char>(number); }));
}

TEST(Contain, AFailureEndsOnlyTheInnermostCall) {
    const std::vector<int> none;
    int inner_failures = 0;
    const auto outer = contain("outer", [&] {
        inner_failures += contain("inner", [&none] { return none.front(); }) ? 0 : 1;
        inner_failures += contain("inner", [] { NL_UNREACHABLE(); }) ? 0 : 1;
        return none.back();
    });
    EXPECT_EQ(inner_failures, 2);
    EXPECT_FALSE(outer);
}

TEST(ContainDeathTest, AssertionsOutsideStillAbort) {
    const std::vector<int> none;
    EXPECT_FALSE(contain("test", [] { NL_UNREACHABLE(); }));
    EXPECT_FALSE(contain("test", [&none] { return none.front(); }));
    EXPECT_DEATH(NL_UNREACHABLE(), "assertion failed");
    EXPECT_DEATH(static_cast<void>(none.front()), "assertion failed");
}

}  // namespace
}  // namespace nl
