#include "routing/silence.h"

#include <gtest/gtest.h>

namespace nl::routing {
namespace {

TEST(Silence, AQuietConnectionThatLacksNoAcknowledgementIsNeverSilent) {
    for (const Stake stake : {Stake::Repeat, Stake::Request, Stake::Stream}) {
        EXPECT_FALSE(is_silent({.quiet = hours(1), .is_suspected = true}, stake));
    }
}

TEST(Silence, OneLostProbeCountsOnlyWithOtherEvidence) {
    Silence silence{.quiet = milliseconds(1900), .probes = 1};
    EXPECT_FALSE(is_silent(silence, Stake::Repeat));
    silence.is_suspected = true;
    EXPECT_TRUE(is_silent(silence, Stake::Repeat));
    EXPECT_FALSE(is_silent(silence, Stake::Request));
}

TEST(Silence, HigherStakesTakeLonger) {
    Silence silence{.quiet = seconds(1), .retransmissions = 2};
    EXPECT_TRUE(is_silent(silence, Stake::Repeat));
    EXPECT_FALSE(is_silent(silence, Stake::Request));
    silence.quiet = seconds(3);
    EXPECT_TRUE(is_silent(silence, Stake::Request));
    EXPECT_FALSE(is_silent(silence, Stake::Stream));
    silence.quiet = seconds(10);
    EXPECT_TRUE(is_silent(silence, Stake::Stream));
}

}  // namespace
}  // namespace nl::routing
