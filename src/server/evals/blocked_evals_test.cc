#include "server/evals/blocked_evals.h"

#include "base/rng.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <vector>

namespace nl::server {
namespace {

BlockedEvals::EvalPtr blocked(std::uint64_t n, std::string trigger) {
    model::Evaluation eval;
    eval.id = Uuid::derived(Uuid{}, n);
    eval.namespace_ = "default";
    eval.job_id = "job" + std::to_string(n);
    eval.status = model::EvalStatus::Blocked;
    eval.triggered_by = std::move(trigger);
    eval.snapshot_index = Index{10};
    eval.create_index = Index{11};
    return std::make_shared<const model::Evaluation>(eval);
}

Instant at(Duration since) {
    return Instant{} + since;
}

TEST(BlockedEvals, WhatLostToOtherPlansIsTriedAgainWithoutAnyChange) {
    BlockedEvals evals;
    evals.block(blocked(1, "max-plan-attempts"), {}, at(seconds(1)));
    evals.block(blocked(2, "queued-allocs"), {}, at(seconds(1)));
    EXPECT_EQ(evals.next_deadline(), at(seconds(1) + kConflictRetryWait));
    evals.tick(at(kConflictRetryWait));
    EXPECT_TRUE(evals.take_ready().empty());
    evals.tick(at(seconds(1) + kConflictRetryWait));
    const auto ready = evals.take_ready();
    ASSERT_EQ(ready.size(), 1U);
    EXPECT_EQ(ready[0]->job_id, "job1");
    EXPECT_EQ(evals.size(), 1U) << "what waits for room goes on waiting";
    EXPECT_EQ(evals.next_deadline(), Instant::max());
}

TEST(BlockedEvals, WhatWasForgottenIsNotTriedAgain) {
    BlockedEvals evals;
    evals.block(blocked(1, "max-plan-attempts"), {}, at(seconds(1)));
    evals.forget_job({"default", "job1"});
    evals.tick(at(seconds(60)));
    EXPECT_TRUE(evals.take_ready().empty());
}

TEST(BlockedEvals, ANodeOfAnyClassHelpsWhatLostToOtherPlans) {
    BlockedEvals evals;
    evals.block(blocked(1, "max-plan-attempts"), {}, at(seconds(1)));
    evals.capacity_changed("class", Uuid::derived(Uuid{}, 7), Index{12});
    evals.wake([](const Uuid&) { return NodeRoom{}; });
    EXPECT_EQ(evals.take_ready().size(), 1U);
    evals.tick(at(seconds(60)));
    EXPECT_TRUE(evals.take_ready().empty());
}

/// Nodes with room, jobs that wait, and a scheduler that takes the first node that holds a job: the
/// list beside what it must never get wrong.
class Waiting {
public:
    explicit Waiting(std::uint64_t seed) : rng_(seed) {
        const std::uint64_t nodes = 1 + rng_.below(4);
        for (std::uint64_t n = 0; n < nodes; ++n) {
            nodes_[Uuid::derived(Uuid{}, 1000 + n)] = {};
        }
    }

    void run() {
        for (int step = 0; step < 300; ++step) {
            ++index_;
            if (rng_.below(3) == 0) {
                add_job();
            } else if (rng_.below(2) == 0) {
                free_some();
            } else {
                schedule_one();
            }
            evals_.wake([this](const Uuid& node) { return nodes_.at(node); });
            collect();
        }
        while (!broker_.empty()) {
            schedule_one();
            evals_.wake([this](const Uuid& node) { return nodes_.at(node); });
            collect();
        }
        // Nobody waits who would fit.
        for (const auto& [id, job] : jobs_) {
            for (const auto& [node, room] : nodes_) {
                EXPECT_FALSE(allowed(job, node) && room.holds(job.need))
                    << "an evaluation was left behind";
            }
        }
    }
    std::size_t scheduled() const { return scheduled_; }

private:
    struct Job {
        NodeRoom need;
        std::int64_t priority;
        Index created;
        /// A reason that the list knows nothing of keeps it from some nodes.
        std::uint64_t shuns;
    };

    bool allowed(const Job& job, const Uuid& node) const {
        return job.shuns == 0 || node.bytes[3] % 4 != job.shuns;
    }
    void add_job() {
        const Uuid id = Uuid::derived(Uuid{}, ++last_);
        const auto size = static_cast<std::int64_t>(1 + rng_.below(5));
        jobs_[id] = {
            {size, 1, 0}, static_cast<std::int64_t>(10 * rng_.below(4)), index_, rng_.below(4)
        };
        broker_.push_back(id);
    }
    void free_some() {
        auto at = nodes_.begin();
        std::advance(at, static_cast<std::ptrdiff_t>(rng_.below(nodes_.size())));
        at->second.cpu += static_cast<std::int64_t>(1 + rng_.below(6));
        at->second.memory_mb += 2;
        evals_.capacity_changed("class", at->first, index_);
    }
    void schedule_one() {
        if (broker_.empty()) {
            return;
        }
        const Uuid id = broker_.front();
        broker_.erase(broker_.begin());
        ++scheduled_;
        const Job job = jobs_.at(id);
        for (auto& [node, room] : nodes_) {
            if (allowed(job, node) && room.holds(job.need)) {
                room.cpu -= job.need.cpu;
                room.memory_mb -= job.need.memory_mb;
                evals_.forget(id);
                jobs_.erase(id);
                return;
            }
        }
        model::Evaluation eval;
        eval.id = id;
        eval.namespace_ = "default";
        eval.job_id = fmt::format("{}", id);
        eval.priority = job.priority;
        eval.create_index = job.created;
        eval.snapshot_index = index_;
        eval.class_eligibility = {{"class", true}};
        ++index_;
        evals_.block(
            std::make_shared<const model::Evaluation>(eval), {.least = job.need}, Instant{}
        );
    }
    void collect() {
        for (const auto& eval : evals_.take_ready()) {
            broker_.push_back(eval->id);
        }
    }

    Rng rng_;
    BlockedEvals evals_;
    std::map<Uuid, NodeRoom> nodes_;
    std::map<Uuid, Job> jobs_;
    std::vector<Uuid> broker_;
    Index index_{10};
    std::uint64_t last_{0};
    std::size_t scheduled_{0};
};

TEST(BlockedEvals, NobodyWhoWouldFitIsLeftBehind) {
    for (std::uint64_t seed = 1; seed <= 2000 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        Waiting(seed).run();
    }
}

TEST(BlockedEvals, RoomForOneWakesOneTheMostImportantFirst) {
    BlockedEvals evals;
    constexpr std::uint64_t kJobs = 100;
    const BlockedNeed need{.least = {100, 100, 0}};
    for (std::uint64_t n = 1; n <= kJobs; ++n) {
        model::Evaluation eval = *blocked(n, "queued-allocs");
        eval.priority = n == 70 ? 80 : 50;
        evals.block(std::make_shared<const model::Evaluation>(eval), need, Instant{});
    }
    const Uuid node = Uuid::derived(Uuid{}, 7000);
    Index index{20};
    NodeRoom room{150, 1000, 1000};
    const auto wake = [&] {
        evals.wake([&](const Uuid&) { return room; });
        return evals.take_ready();
    };
    std::size_t woken = 0;
    for (std::uint64_t n = 1; n <= kJobs; ++n) {
        evals.capacity_changed("class", node, ++index);
        const auto ready = wake();
        ASSERT_EQ(ready.size(), 1U);
        if (n == 1) {
            EXPECT_EQ(ready[0]->job_id, "job70");
        }
        evals.capacity_changed("class", node, ++index);
        EXPECT_TRUE(wake().empty()) << "the room is kept for the one that was woken";
        woken += ready.size();
        // It was placed.
        room.cpu = 50;
        evals.forget(ready[0]->id);
        EXPECT_TRUE(wake().empty());
        room.cpu = 150;
    }
    EXPECT_EQ(woken, kJobs);
    EXPECT_EQ(evals.size(), 0U);
}

TEST(BlockedEvals, WhoeverDidNotTakeTheRoomLetsTheNextTry) {
    BlockedEvals evals;
    const BlockedNeed need{.least = {100, 100, 0}};
    evals.block(blocked(1, "queued-allocs"), need, Instant{});
    evals.block(blocked(2, "queued-allocs"), need, Instant{});
    evals.capacity_changed("class", Uuid::derived(Uuid{}, 7), Index{12});
    const auto wake = [&] {
        evals.wake([&](const Uuid&) { return NodeRoom{100, 100, 0}; });
        return evals.take_ready();
    };
    const auto first = wake();
    ASSERT_EQ(first.size(), 1U);
    // Something else kept it away: it waits again, and the other one gets its chance.
    auto again = std::make_shared<model::Evaluation>(*first[0]);
    again->snapshot_index = Index{13};
    evals.block(again, need, Instant{});
    const auto next = wake();
    ASSERT_EQ(next.size(), 1U);
    EXPECT_NE(next[0]->job_id, first[0]->job_id);
    evals.forget(next[0]->id);
    EXPECT_TRUE(wake().empty()) << "it has seen this room";
}

}  // namespace
}  // namespace nl::server
