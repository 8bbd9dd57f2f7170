// An allocation is replaced exactly when the job's rules allow it. Compares generated groups, with
// allocations in every state, against the documented rules.

#include "base/rng.h"
#include "sched/reconcile/reconcile.h"
#include "sched/testing/world.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <vector>

namespace nl::sched {
namespace {

using model::AllocClientStatus;

constexpr WallTime kNow{1'700'000'000'000'000'000};
/// Anything due within this time happens immediately.
constexpr Duration kSoon = seconds(1);

enum class State {
    Runs,
    Moved,
    Outdated,
    Failed,
    Forced,
    Complete,
    WentAway,
    Unknown,
    Down,
    Count
};

struct Situation {
    State state;
    /// How long ago it failed or was seen last.
    Duration since;
    model::RescheduleTracker tracker;
};

model::Job job_with_rules(Rng& rng) {
    model::Job job = testing::make_job("web", rng.chance(1, 3) ? "batch" : "service", 0);
    model::TaskGroup& group = job.task_groups[0];
    model::ReschedulePolicy policy{
        .delay = seconds(rng.between(0, 3) * 20), .delay_function = "constant"
    };
    policy.unlimited = rng.chance(1, 3);
    if (!policy.unlimited) {
        policy.attempts = rng.between(0, 2);
        policy.interval = minutes(10);
    }
    group.reschedule_policy = policy;
    switch (rng.below(5)) {
        case 0:
            break;
        case 1:
            group.disconnect = model::DisconnectStrategy{.stop_on_client_after = minutes(1)};
            break;
        case 2:
            group.prevent_reschedule_on_lost = true;
            break;
        default:
            group.disconnect = model::DisconnectStrategy{
                .lost_after = seconds(rng.between(1, 10) * 30), .replace = !rng.chance(1, 4)
            };
    }
    return job;
}

Situation random_situation(Rng& rng) {
    Situation out{
        .state = static_cast<State>(rng.below(static_cast<std::uint64_t>(State::Count))),
        .since = seconds(rng.between(0, 20) * 15)
    };
    for (std::int64_t n = rng.between(0, 2); n > 0; --n) {
        const WallTime at = kNow - out.since - seconds(rng.between(1, 20) * 60);
        out.tracker.events.push_back({.reschedule_time = at.unix_ns, .delay = seconds(20)});
    }
    return out;
}

/// Returns true if the reschedule block allows a replacement now.
bool reschedules(const model::ReschedulePolicy& policy, const Situation& s) {
    const WallTime ended = kNow - s.since;
    const auto tried = std::ranges::count_if(s.tracker.events, [&](const auto& event) {
        return ended - WallTime{event.reschedule_time} < policy.interval;
    });
    return (policy.unlimited || tried < policy.attempts) && s.since + kSoon >= policy.delay;
}

bool is_replaced(const model::Job& job, const Situation& s) {
    const model::TaskGroup& group = job.task_groups[0];
    const model::DisconnectStrategy none;
    const model::DisconnectStrategy& disconnect = group.disconnect ? *group.disconnect : none;
    const bool never = group.prevent_reschedule_on_lost || !disconnect.replace.value_or(true);
    const bool stops_itself = disconnect.stop_on_client_after.has_value();
    switch (s.state) {
        case State::Runs:
            return false;
        case State::Moved:
        case State::Outdated:
        case State::Forced:
            return true;
        case State::Failed:
            return reschedules(*group.reschedule_policy, s);
        case State::Complete:
            return job.type == "service";
        case State::Down:
            return !never && !stops_itself;
        case State::WentAway:
            if (never || stops_itself || disconnect.lost_after.ns == 0) {
                return !never && !stops_itself;
            }
            return reschedules(*group.reschedule_policy, {s.state, Duration{}, s.tracker});
        case State::Unknown:
            return !never && (s.since + kSoon >= disconnect.lost_after ||
                              reschedules(*group.reschedule_policy, s));
        case State::Count:
            break;
    }
    return false;
}

ExistingAlloc existing(
    const Situation& s,
    std::uint32_t index,
    const model::Job& job,
    const model::Job& older,
    Rng& rng
) {
    ExistingAlloc a;
    a.id = Uuid::random(rng);
    a.node_id = Uuid::random(rng);
    a.group = "g";
    a.name_index = index;
    a.desired = model::AllocDesiredStatus::Run;
    a.client = AllocClientStatus::Running;
    a.job = &job;
    a.tracker = &s.tracker;
    a.ended_at = kNow - s.since;
    a.node_since = kNow;
    switch (s.state) {
        case State::Moved:
            a.migrate = true;
            break;
        case State::Outdated:
            a.job = &older;
            break;
        case State::Forced:
            a.reschedule = true;
            a.client = AllocClientStatus::Failed;
            break;
        case State::Failed:
            a.client = AllocClientStatus::Failed;
            break;
        case State::Complete:
            a.client = AllocClientStatus::Complete;
            break;
        case State::Unknown:
            a.client = AllocClientStatus::Unknown;
            a.unknown_since = kNow - s.since;
            a.node = NodeCondition::Disconnected;
            break;
        case State::WentAway:
            a.node = NodeCondition::Disconnected;
            break;
        case State::Down:
            a.node = NodeCondition::Down;
            break;
        case State::Runs:
        case State::Count:
            break;
    }
    return a;
}

TEST(ReconcileRules, NothingIsReplacedAgainstTheRulesOfItsJob) {
    std::map<std::pair<State, bool>, int> seen;
    for (std::uint64_t seed = 1; seed <= 4000; ++seed) {
        Rng rng(seed);
        model::Job job = job_with_rules(rng);
        job.version = 1;
        model::Job older = job;
        older.version = 0;
        older.task_groups[0].tasks[0].env["v"] = "old";
        std::vector<Situation> situations;
        for (std::int64_t n = rng.between(1, 5); n > 0; --n) {
            situations.push_back(random_situation(rng));
        }
        job.task_groups[0].count = static_cast<std::int64_t>(situations.size());
        std::vector<ExistingAlloc> allocs;
        std::set<std::uint32_t> expected;
        for (const Situation& s : situations) {
            const auto index = static_cast<std::uint32_t>(allocs.size());
            allocs.push_back(existing(s, index, job, older, rng));
            const bool replaced = is_replaced(job, s);
            ++seen[{s.state, replaced}];
            if (replaced) {
                expected.insert(index);
            }
        }
        const Changes changes = reconcile(
            {.job = &job,
             .allocs = allocs,
             .eval_id = Uuid::random(rng),
             .now = kNow,
             .fits_in_place = [](const ExistingAlloc&, const model::TaskGroup&) { return true; }}
        );
        std::set<std::uint32_t> placed;
        for (const PlaceRequest& request : changes.groups.at("g").place) {
            EXPECT_TRUE(placed.insert(request.name_index).second) << "twice, seed " << seed;
        }
        ASSERT_EQ(placed, expected) << "seed " << seed;
    }
    // Every state was covered, both with and without a replacement where possible.
    for (const State state : {State::Failed, State::WentAway, State::Unknown, State::Down}) {
        EXPECT_GT((seen[{state, true}]), 50) << static_cast<int>(state);
        EXPECT_GT((seen[{state, false}]), 50) << static_cast<int>(state);
    }
}

/// A group of two in its second version, whose deployment is over.
class AfterAnUpdate : public ::testing::Test {
protected:
    AfterAnUpdate() {
        job_.task_groups[0].update = model::UpdateStrategy{.max_parallel = 1};
        job_.task_groups[0].reschedule_policy = model::ReschedulePolicy{};
        older_ = job_;
        older_.task_groups[0].tasks[0].env["v"] = "old";
        job_.version = 1;
        add(State::Runs, 1);
    }

    ExistingAlloc& add(State state, std::uint32_t index) {
        situation_.state = state;
        return allocs_.emplace_back(existing(situation_, index, job_, older_, rng_));
    }

    Changes changes() {
        return reconcile(
            {.job = &job_,
             .allocs = allocs_,
             .now = kNow,
             .fits_in_place = [](const ExistingAlloc&, const model::TaskGroup&) { return true; }}
        );
    }

    Rng rng_{1};
    Situation situation_{};
    model::Job job_ = testing::make_job("web", "service", 2);
    model::Job older_;
    std::vector<ExistingAlloc> allocs_;
};

TEST_F(AfterAnUpdate, AnEarlierFailureDoesNotDisplaceTheAllocationThatMovesOrIsLost) {
    add(State::Failed, 0).job = &older_;
    for (const State state : {State::Moved, State::Down}) {
        const Uuid live = add(state, 0).id;
        const Changes result = changes();
        ASSERT_EQ(result.groups.at("g").place.size(), 1U);
        EXPECT_EQ(result.groups.at("g").place[0].previous->id, live);
        EXPECT_FALSE(result.new_deployment);
        allocs_.pop_back();
    }
}

TEST_F(AfterAnUpdate, ASecondDeploymentDoesNotWaitForAllocationsThatItLeavesAlone) {
    add(State::Outdated, 0);
    const Changes result = changes();
    ASSERT_TRUE(result.new_deployment);
    EXPECT_EQ(result.new_deployment->task_groups.at("g").desired_total, 1);
}

}  // namespace
}  // namespace nl::sched
