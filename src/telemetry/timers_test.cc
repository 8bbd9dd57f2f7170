#include "state/store.h"
#include "telemetry/eval_times.h"
#include "telemetry/hook_times.h"
#include "telemetry/process_metrics.h"
#include "telemetry/registry.h"
#include "telemetry/request_timer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cmath>
#include <cstdio>
#include <map>
#include <memory>
#include <thread>
#include <vector>

namespace nl::telemetry {
namespace {

using ::testing::AllOf;
using ::testing::Ge;
using ::testing::Le;

TEST(Timer, SumsAreExactAndQuantilesNear) {
    Timer timer;
    for (int ms = 1; ms <= 100; ++ms) {
        timer.add(milliseconds(ms));
    }
    const api::Sample sample = timer.sample("t", {}, Instant{} + seconds(100));
    EXPECT_EQ(sample.count, 100U);
    EXPECT_DOUBLE_EQ(sample.sum, 5050);
    EXPECT_DOUBLE_EQ(sample.min, 1);
    EXPECT_DOUBLE_EQ(sample.max, 100);
    ASSERT_EQ(sample.quantiles.size(), 3U);
    EXPECT_THAT(sample.quantiles[0].value, AllOf(Ge(50 * 0.87), Le(50 * 1.13)));
    EXPECT_THAT(sample.quantiles[1].value, AllOf(Ge(90 * 0.87), Le(90 * 1.13)));
    EXPECT_THAT(sample.quantiles[2].value, AllOf(Ge(99 * 0.87), Le(100)));
}

TEST(Timer, CanBeSampledWhileItsFirstDurationIsAdded) {
    for (int round = 0; round < 100; ++round) {
        std::vector<Timer> timers(2000);
        std::atomic<Timer*> current = timers.data();
        const std::jthread writer([&](const std::stop_token& stop) {
            while (!stop.stop_requested()) {
                current.load()->add(microseconds(1));
            }
        });
        for (Timer& timer : timers) {
            current = &timer;
            const api::Sample sample = timer.sample("t", {}, Instant{});
            ASSERT_LE(sample.min, sample.max);
        }
    }
}

TEST(Timer, QuantilesForgetWhatIsOld) {
    Timer timer;
    const Instant start = Instant{} + seconds(100);
    timer.add(seconds(1));
    static_cast<void>(timer.sample("t", {}, start));
    EXPECT_GT(timer.sample("t", {}, start + seconds(10)).quantiles[0].value, 0);
    timer.add(milliseconds(2));
    const api::Sample later = timer.sample("t", {}, start + seconds(20));
    EXPECT_LT(later.quantiles[2].value, 1000);
    EXPECT_EQ(later.count, 2U);
    static_cast<void>(timer.sample("t", {}, start + seconds(30)));
    EXPECT_TRUE(std::isnan(timer.sample("t", {}, start + seconds(40)).quantiles[0].value));
}

TEST(Registry, GivesOneObjectForANameAndTellsWhatWasUsed) {
    Registry all;
    all.timer("a").add(milliseconds(3));
    all.timer("a").add(milliseconds(4));
    all.counter("b", {{"k", "v"}}).add(2);
    all.counter("unused");
    api::Metrics metrics;
    all.add_to(metrics, {{"host", "h"}}, Instant{} + seconds(100));
    ASSERT_EQ(metrics.samples.size(), 1U);
    EXPECT_EQ(metrics.samples[0].count, 2U);
    ASSERT_EQ(metrics.counters.size(), 1U);
    EXPECT_EQ(metrics.counters[0].labels.map(), (StringMap{{"host", "h"}, {"k", "v"}}));
}

TEST(RequestTimer, NamesBelongToRoutes) {
    std::map<std::string_view, int> named;
    for (const api::Route& route : api::routes()) {
        ++named[route.timer];
    }
    EXPECT_EQ(api::find_route("PUT", "/v1/jobs").route->timer, "job.register");
    EXPECT_GT(named.size(), 70U);
}

std::shared_ptr<const model::Evaluation> eval(std::uint64_t number, model::EvalStatus status) {
    model::Evaluation out;
    out.id = Uuid::derived(Uuid{}, number);
    out.namespace_ = "default";
    out.job_id = "web/dispatch-17";
    out.type = "batch";
    out.triggered_by = "job-register";
    out.status = status;
    return std::make_shared<const model::Evaluation>(std::move(out));
}

TEST(EvalTimes, TellsWaitingFromWork) {
    EvalTimes times;
    const Instant start = Instant{} + seconds(100);
    const WallTime wall = WallTime{} + seconds(1'000'000);
    api::Metrics before;
    times.add_to(before, "h", start, wall);
    EXPECT_TRUE(before.gauges.empty());

    times.begin(state::Store().snapshot(), start, wall);
    state::Effects effects;
    effects.evals = {eval(1, model::EvalStatus::Pending), eval(2, model::EvalStatus::Pending)};
    times.applied({effects}, start, wall);
    times.handed_out(effects.evals[0]->id, start + milliseconds(5));
    const auto gauge = [&](const std::string& name) {
        api::Metrics metrics;
        times.add_to(metrics, "h", start, wall);
        for (const api::Gauge& one : metrics.gauges) {
            if (one.name == "nomad.nomad.broker." + name) {
                return one.value;
            }
        }
        return -1.0;
    };
    EXPECT_EQ(gauge("batch_ready"), 1);
    EXPECT_EQ(gauge("batch_unacked"), 1);

    effects.evals = {eval(1, model::EvalStatus::Complete)};
    times.applied({effects}, start + milliseconds(25), wall);
    EXPECT_EQ(gauge("batch_unacked"), 0);
    api::Metrics metrics;
    times.add_to(metrics, "h", start, wall);
    std::map<std::string, api::Sample> samples;
    for (const api::Sample& sample : metrics.samples) {
        samples[sample.name] = sample;
    }
    EXPECT_DOUBLE_EQ(samples["nomad.nomad.broker.wait_time"].sum, 5);
    EXPECT_DOUBLE_EQ(samples["nomad.nomad.broker.process_time"].sum, 20);
    EXPECT_DOUBLE_EQ(samples["nomad.nomad.broker.response_time"].sum, 25);
    EXPECT_EQ(samples["nomad.nomad.broker.wait_time"].labels.map().at("job"), "web");
}

TEST(ProcessMetrics, OpenFilesAreCounted) {
    const auto open_files = [] {
        api::Metrics metrics;
        add_process_metrics(metrics);
        const auto found = std::ranges::find(metrics.gauges, "process_open_fds", &api::Gauge::name);
        return found == metrics.gauges.end() ? -1 : found->value;
    };
    const double before = open_files();
    EXPECT_GE(before, 3);
    std::vector<std::unique_ptr<std::FILE, int (*)(std::FILE*)>> more;
    for (int i = 0; i < 10; ++i) {
        more.emplace_back(std::fopen("/dev/null", "r"), &std::fclose);
    }
    EXPECT_EQ(open_files(), before + 10);
}

}  // namespace
}  // namespace nl::telemetry
