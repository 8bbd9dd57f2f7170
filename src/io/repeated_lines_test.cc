#include "io/repeated_lines.h"

#include <gtest/gtest.h>

namespace nl::io {
namespace {

TEST(RepeatedLines, OneThatGoesOnIsWrittenEverMoreRarely) {
    RepeatedLines lines;
    std::uint64_t written = 0;
    std::uint64_t counted = 0;
    const std::int64_t second_count = 7 * 24 * 3600;
    for (std::int64_t second = 0; second < second_count; ++second) {
        if (const auto left_out = lines.say(1, Instant{} + seconds(second))) {
            ++written;
            counted += *left_out + 1;
        }
    }
    EXPECT_LT(written, 200U) << "a week of one line a second";
    EXPECT_GE(written, 7U * 24U);
    // All suppressed lines are counted, except those since the last written one.
    EXPECT_GT(counted + 3601, static_cast<std::uint64_t>(second_count));
}

TEST(RepeatedLines, FewAndRareOnesAreAllWritten) {
    RepeatedLines lines;
    for (std::int64_t i = 0; i < 10; ++i) {
        EXPECT_EQ(lines.say(1, Instant{} + seconds(i)), 0U);
    }
    EXPECT_EQ(lines.say(1, Instant{} + seconds(10)), std::nullopt);
    EXPECT_EQ(lines.say(2, Instant{} + seconds(10)), 0U) << "another line is not meant";
    for (std::int64_t i = 1; i < 100; ++i) {
        EXPECT_EQ(lines.say(1, Instant{} + minutes(i * 3)), 0U) << "every three minutes";
    }
}

TEST(RepeatedLines, ARepeatedLineStaysLimitedAmongManyDifferentOnes) {
    RepeatedLines lines;
    std::uint32_t written = 0;
    for (std::int64_t i = 1; i < 10'000; ++i) {
        const Instant now = Instant{} + milliseconds(i);
        EXPECT_EQ(lines.say(static_cast<std::uint64_t>(i), now), 0U);
        written += i % 100 == 0 && lines.say(0, now) ? 1U : 0U;
    }
    EXPECT_EQ(written, RepeatedLines::kFreeMax);
}

TEST(RepeatedLines, ManyDifferentOnesTakeBoundedRoom) {
    RepeatedLines lines;
    for (std::uint64_t line = 0; line < 10 * RepeatedLines::kKnownMax; ++line) {
        EXPECT_EQ(lines.say(line, Instant{} + milliseconds(static_cast<std::int64_t>(line))), 0U);
    }
}

}  // namespace
}  // namespace nl::io
