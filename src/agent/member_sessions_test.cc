#include "agent/member_sessions.h"

#include <gtest/gtest.h>

namespace nl::agent {
namespace {

SignedInMember member_with_uid(std::int64_t uid) {
    return {.member = {.name = "one", .uid = uid}};
}

std::string signed_in_token(MemberSessions& sessions, std::int64_t uid) {
    return sessions.redeem(sessions.add_link(member_with_uid(uid), {}), {}, {}).value_or("");
}

TEST(MemberSessions, ALinkWorksOnceForTenMinutesAndIsNotAToken) {
    MemberSessions sessions;
    const std::string late = sessions.add_link(member_with_uid(1), {});
    EXPECT_FALSE(sessions.redeem(late, Instant{} + kMemberLinkLife, {}).has_value());

    const std::string code = sessions.add_link(member_with_uid(1), {});
    EXPECT_EQ(sessions.find(code, {}), nullptr);
    const std::string token = sessions.redeem(code, {}, {}).value_or("");
    EXPECT_NE(sessions.find(token, Instant{} + hours(23)), nullptr);
    EXPECT_EQ(sessions.find(token, Instant{} + hours(24)), nullptr);
    EXPECT_FALSE(sessions.redeem(code, {}, {}).has_value());
    EXPECT_FALSE(sessions.redeem(token, {}, {}).has_value());
    EXPECT_FALSE(sessions.redeem("", {}, {}).has_value());
}

TEST(MemberSessions, AMemberDisplacesOnlyTheirOwnOldestSession) {
    MemberSessions sessions;
    const std::string other = signed_in_token(sessions, 2);
    const auto oldest = sessions.find(signed_in_token(sessions, 1), {});
    ASSERT_NE(oldest, nullptr);
    EXPECT_EQ(sessions.in_use({}).size(), 1U);
    for (std::size_t i = 0; i < kSessionsPerMember; ++i) {
        EXPECT_TRUE(oldest->is_valid({}));
        signed_in_token(sessions, 1);
    }
    EXPECT_FALSE(oldest->is_valid({}));
    EXPECT_NE(sessions.find(other, {}), nullptr);
}

}  // namespace
}  // namespace nl::agent
