// A node that joins or returns receives active system work, but no finished or superseded run.

#include "server/testing/cluster.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>

namespace nl::server {
namespace {

using model::AllocClientStatus;
using sched::testing::make_job;
using sched::testing::make_node;
using testing::Cluster;
using testing::FakeFate;
using testing::FakeNode;

class NewNodes : public ::testing::Test {
protected:
    NewNodes() {
        cluster.lead();
        join(1);
        join(2);
    }

    FakeNode& join(std::uint64_t n) {
        return cluster.add_node(
            make_node(Uuid::derived(Uuid{}, n), fmt::format("n{}", n), 4000, 8192)
        );
    }
    /// Makes runs finish within `span`.
    void end_after(Duration span) {
        cluster.fate = [span](const model::Allocation&, const model::Job& job) {
            FakeFate fate;
            if (job.type == "sysbatch") {
                fate.ends_after = span;
                fate.ends_with = AllocClientStatus::Complete;
            }
            return fate;
        };
    }
    static model::Job every_minute(std::string id) {
        model::Job job = make_job(std::move(id), "sysbatch", 1);
        job.periodic = model::PeriodicConfig{
            .enabled = true, .spec = "* * * * *", .spec_type = "cron", .time_zone = "UTC"
        };
        return job;
    }
    /// How many allocations of each job the node has ever had.
    std::map<std::string, int> on(const FakeNode& node) {
        std::map<std::string, int> out;
        const state::Snapshot snapshot = cluster.snapshot();
        for (const state::AllocView alloc : snapshot.allocs_of_node(node.node.id)) {
            ++out[std::string(alloc.job_id())];
        }
        return out;
    }
    /// Launches of the job so far, oldest first.
    std::vector<std::string> launches(const std::string& job) {
        std::vector<std::pair<Index, std::string>> found;
        const state::Snapshot snapshot = cluster.snapshot();
        for (const state::JobRow& row : snapshot.jobs_of_parent("default", job)) {
            found.emplace_back(row.job->create_index, row.job->id);
        }
        std::ranges::sort(found);
        std::vector<std::string> out;
        for (auto& [index, id] : found) {
            out.push_back(std::move(id));
        }
        return out;
    }

    Cluster cluster;
};

TEST_F(NewNodes, BeginNoRunThatIsOver) {
    end_after(seconds(5));
    cluster.run_job(every_minute("sweep"));
    cluster.run_job(make_job("once", "sysbatch", 1));
    // Half a minute after a launch, so that none is due.
    cluster.advance(minutes(5) + seconds(30) - Duration{cluster.wall.unix_ns % 60'000'000'000});
    const auto before = launches("sweep");
    ASSERT_GE(before.size(), 4U);
    FakeNode& late = join(3);
    cluster.advance(seconds(5));
    EXPECT_EQ(on(late), (std::map<std::string, int>{}));
    // The next launch runs on all nodes.
    cluster.advance(minutes(1));
    EXPECT_EQ(on(late), (std::map<std::string, int>{{launches("sweep").back(), 1}}));
}

TEST_F(NewNodes, BeginWhatGoesOn) {
    end_after(minutes(10));
    cluster.run_job(make_job("agent", "system", 1));
    cluster.run_job(make_job("scan", "sysbatch", 1));
    cluster.advance(minutes(1));
    EXPECT_EQ(on(join(3)), (std::map<std::string, int>{{"agent", 1}, {"scan", 1}}));
}

TEST_F(NewNodes, GetAJobThatOvertakesTheirRegistration) {
    cluster.log_delay = [] { return seconds(1); };
    const FakeNode& late = join(3);
    cluster.log_delay = nullptr;
    ASSERT_EQ(cluster.snapshot().node(late.node.id), nullptr);
    cluster.run_job(make_job("agent", "system", 1));
    cluster.advance(minutes(1));
    EXPECT_EQ(on(late), (std::map<std::string, int>{{"agent", 1}}));
}

TEST_F(NewNodes, BeginTheNewestOfRunsThatOverlap) {
    end_after(minutes(10));
    cluster.run_job(every_minute("sweep"));
    cluster.advance(minutes(3) + seconds(30) - Duration{cluster.wall.unix_ns % 60'000'000'000});
    ASSERT_GE(launches("sweep").size(), 2U);
    EXPECT_EQ(on(join(3)), (std::map<std::string, int>{{launches("sweep").back(), 1}}));
}

TEST_F(NewNodes, GoOnWithARunThatWasLostWithThem) {
    end_after(minutes(1));
    cluster.run_job(make_job("scan", "sysbatch", 1));
    FakeNode& node = cluster.nodes().begin()->second;
    cluster.advance(seconds(10));
    cluster.crash(node);
    cluster.advance(minutes(5));
    ASSERT_EQ(cluster.snapshot().job("default", "scan")->status, "dead");
    cluster.wake(node);
    cluster.advance(seconds(10));
    EXPECT_EQ(on(node), (std::map<std::string, int>{{"scan", 2}}));
}

TEST_F(NewNodes, BeginNothingOldWhileOthersWaitForRoom) {
    end_after(seconds(5));
    // One node never has capacity, so every run keeps waiting for it.
    cluster.add_node(make_node(Uuid::derived(Uuid{}, 9), "small", 100, 8192));
    cluster.run_job(every_minute("sweep"));
    cluster.run_job(make_job("once", "sysbatch", 1));
    cluster.advance(minutes(3) + seconds(30) - Duration{cluster.wall.unix_ns % 60'000'000'000});
    FakeNode& late = join(3);
    cluster.advance(seconds(5));
    EXPECT_EQ(on(late), (std::map<std::string, int>{}));
}

}  // namespace
}  // namespace nl::server
