#include "client/services/health_watch.h"

#include <gtest/gtest.h>

namespace nl::client {
namespace {

const HealthWatch::Rule kRule{"checks", seconds(10), minutes(5)};
const HealthWatch::Seen kWell{.tasks_run = true, .checks_pass = true, .listed = true};

Now at(Duration since) {
    return {Instant{} + since, WallTime{1'700'000'000'000'000'000} + since};
}

TEST(HealthWatch, HealthyIsWhoRunsWellForTheWholeTime) {
    HealthWatch watch(false);
    HealthWatch::Seen failing = kWell;
    failing.checks_pass = false;
    EXPECT_FALSE(watch.look(kRule, kWell, at(seconds(1))));
    EXPECT_EQ(watch.deadline(kRule), Instant{} + seconds(11));
    EXPECT_FALSE(watch.look(kRule, failing, at(seconds(9))));
    EXPECT_FALSE(watch.look(kRule, kWell, at(seconds(12)))) << "it begins anew";
    EXPECT_FALSE(watch.look(kRule, kWell, at(seconds(21))));
    EXPECT_TRUE(watch.look(kRule, kWell, at(seconds(22))));
    EXPECT_EQ(watch.healthy(), true);
    EXPECT_FALSE(watch.look(kRule, failing, at(seconds(23)))) << "it is said once";
    EXPECT_EQ(watch.deadline(kRule), Instant::max());
    watch.ask_anew();
    EXPECT_EQ(watch.healthy(), std::nullopt);
}

TEST(HealthWatch, WhoCannotBeFoundYetIsNotHealthyYet) {
    HealthWatch watch(false);
    HealthWatch::Seen hidden = kWell;
    hidden.listed = false;
    EXPECT_FALSE(watch.look(kRule, hidden, at(seconds(0))));
    EXPECT_FALSE(watch.look(kRule, hidden, at(seconds(10))));
    EXPECT_TRUE(watch.unlisted());
    EXPECT_TRUE(watch.look(kRule, kWell, at(seconds(11))));
}

TEST(HealthWatch, SaysWhatWasMissing) {
    const auto why = [](HealthWatch::Seen seen) {
        HealthWatch watch(false);
        static_cast<void>(watch.look(kRule, seen, at(seconds(0))));
        EXPECT_TRUE(seen.any_failed || watch.look(kRule, seen, at(minutes(5))));
        EXPECT_EQ(watch.healthy(), false);
        return watch.why();
    };
    EXPECT_EQ(why({.any_failed = true}), "Unhealthy because of failed task");
    EXPECT_EQ(why({.tasks_run = true}), "Services not healthy by deadline of 5m0s");
    EXPECT_EQ(
        why({.checks_pass = true}),
        "Task not running for min_healthy_time of 10s by healthy_deadline of 5m0s"
    );
}

TEST(HealthWatch, AnOperatorWhoDecidesIsNotForestalled) {
    HealthWatch watch(false);
    HealthWatch::Rule manual = kRule;
    manual.check = "manual";
    EXPECT_FALSE(watch.look(manual, kWell, at(seconds(0))));
    EXPECT_FALSE(watch.look(manual, kWell, at(hours(1))));
    EXPECT_EQ(watch.deadline(manual), Instant::max());
}

}  // namespace
}  // namespace nl::client
