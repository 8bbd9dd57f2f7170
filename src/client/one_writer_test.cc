// An allocation starts only after those that share its data or ports have ended, and gets their
// sticky disk.
#include "client/testing/world.h"
#include "model/allocation/handover_facts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

namespace nl::client {
namespace {

using ::testing::HasSubstr;
using testing::make_job;
using testing::make_task;
using testing::restart_policy;
using testing::World;

std::shared_ptr<model::Job> service(const std::string& id = "example") {
    auto job = make_job("service", {make_task("main")}, restart_policy(0, seconds(1)));
    job->id = id;
    job->task_groups[0].tasks[0].kill_timeout = seconds(30);
    return job;
}

std::shared_ptr<model::Job> writer_of_volume(const std::string& id, const std::string& mode) {
    auto job = service(id);
    job->task_groups[0].volumes["data"] = {
        .name = "data", .type = "host", .source = "data", .access_mode = mode
    };
    return job;
}

std::shared_ptr<model::Job> with_sticky_disk() {
    auto job = service();
    job->task_groups[0].ephemeral_disk.ensure().sticky = true;
    job->task_groups[0].ephemeral_disk->migrate = true;
    return job;
}

Uuid alloc_id(std::uint64_t number) {
    return Uuid::derived(Uuid{}, number);
}

Uuid push_after(
    World& w, std::shared_ptr<const model::Job> job, std::uint64_t number, const Uuid& previous
) {
    w.push_changed(alloc_id(number), std::move(job), [&](model::Allocation& alloc) {
        alloc.previous_allocation = previous;
    });
    return alloc_id(number);
}

const std::string& last_message(const World& w, const Uuid& id) {
    return w.last_state(id, "main").events.back().message;
}

struct OneWriter : ::testing::Test {
    OneWriter() {
        w.takes_its_time = true;
        w.connect();
    }
    World w;
};

TEST_F(OneWriter, APredecessorThatNeverRanDoesNotEndTheWait) {
    const auto job = with_sticky_disk();
    const Uuid first = w.push(job);
    w.push_stop(first);
    const Uuid second = push_after(w, job, 2, first);
    w.push_stop(second);
    const Uuid third = push_after(w, job, 3, second);
    w.advance(seconds(3));
    EXPECT_FALSE(w.runs(third, "main"));
    EXPECT_EQ(
        last_message(w, third),
        "Waiting for allocation " + first.str().substr(0, 8) + " to stop using the sticky disk"
    );
    w.exit(first, "main", 0);
    EXPECT_TRUE(w.runs(third, "main"));
    EXPECT_EQ(w.started.size(), 2U);
}

TEST_F(OneWriter, TheWaitSurvivesARestartOfTheAgent) {
    const auto job = writer_of_volume("example", "");
    const Uuid first = w.push(job);
    w.push_stop(first);
    const Uuid second = w.push(job);
    w.advance(seconds(3));
    w.crash();
    w.boot();
    w.connect();
    w.advance(seconds(3));
    EXPECT_FALSE(w.runs(second, "main"));
    w.exit(first, "main", 0);
    EXPECT_TRUE(w.runs(second, "main"));
}

TEST_F(OneWriter, AReplacementThatArrivesBeforeTheStopOfALostAllocationWaitsForItsPort) {
    const auto job = service();
    const auto with_port = [](model::Allocation& alloc) {
        alloc.allocated_resources.ensure().shared.ensure().ports.push_back({.value = 5432});
    };
    w.push_changed(alloc_id(1), job, with_port);
    protocol::ServerToNode frame;
    frame.allocs.ensure().jobs.push_back(job);
    for (const std::uint64_t number : {2U, 1U}) {
        protocol::PushedAlloc& pushed = frame.allocs->changed.emplace_back();
        pushed.job = 1;
        pushed.alloc = *w.node->alloc(alloc_id(1));
        pushed.alloc.id = alloc_id(number);
    }
    frame.allocs->changed.back().alloc.desired_status = model::AllocDesiredStatus::Stop;
    w.feed(FromServer{frame});
    w.advance(seconds(3));
    EXPECT_THAT(last_message(w, alloc_id(2)), HasSubstr("port 5432"));
    w.exit(alloc_id(1), "main", 0);
    EXPECT_TRUE(w.runs(alloc_id(2), "main"));
}

TEST_F(OneWriter, TwoThatWaitForOneVolumeRunOneAfterTheOther) {
    const std::string mode = "single-node-single-writer";
    const Uuid first = w.push(writer_of_volume("a", mode));
    w.push(writer_of_volume("b", mode));
    w.push(writer_of_volume("c", mode));
    ASSERT_EQ(w.started.size(), 1U);
    w.exit(first, "main", 0);
    ASSERT_EQ(w.started.size(), 2U);
    w.exit(w.running.begin()->alloc, "main", 0);
    EXPECT_EQ(w.started.size(), 3U);
}

TEST_F(OneWriter, WritersOfASharedDirectoryDoNotWait) {
    const Uuid first = w.push(writer_of_volume("a", ""));
    EXPECT_TRUE(w.runs(w.push(writer_of_volume("a", "")), "main")) << "a canary or a second copy";
    w.push_stop(first);
    EXPECT_TRUE(w.runs(w.push(writer_of_volume("b", "")), "main")) << "another job";
}

TEST_F(OneWriter, APoststopTaskDoesNotRunWhileThePredecessorDoes) {
    const auto job = with_sticky_disk();
    model::Task cleanup = make_task("cleanup");
    cleanup.lifecycle.ensure().hook = "poststop";
    job->task_groups[0].tasks.push_back(cleanup);
    const Uuid id = push_after(w, job, 2, alloc_id(1));
    w.push_stop(id);
    EXPECT_TRUE(w.started.empty());
    EXPECT_EQ(w.reported[id].client_status, model::AllocClientStatus::Complete);
}

protocol::AllocAnswer disk_on_another_node() {
    return {.gone = true, .node_id = alloc_id(100), .locates_data = true, .disk_from = alloc_id(1)};
}

TEST_F(OneWriter, AFailedFetchIsRetriedAndNeverStartsEmpty) {
    w.fetch_error = Error{ErrorCode::Unavailable, "the transfer was interrupted"};
    const Uuid id = push_after(w, with_sticky_disk(), 2, alloc_id(1));
    w.tell(protocol::WatchKind::Alloc, disk_on_another_node());
    w.advance(seconds(5));
    EXPECT_THAT(last_message(w, id), HasSubstr("the transfer was interrupted"));
    for (int i = 0; i < 100 && !w.watches.empty(); ++i) {
        w.tell(protocol::WatchKind::Alloc, disk_on_another_node());
        w.advance(seconds(5));
    }
    EXPECT_EQ(w.reported[id].client_status, model::AllocClientStatus::Failed);
    EXPECT_TRUE(w.started.empty());
}

TEST_F(OneWriter, ADiskThatNoLongerExistsIsReported) {
    w.fetch_error = Error{ErrorCode::NotFound, "Unknown allocation"};
    const Uuid id = push_after(w, with_sticky_disk(), 2, alloc_id(1));
    w.tell(protocol::WatchKind::Alloc, disk_on_another_node());
    EXPECT_EQ(w.events(id, "main"), "Received, Data Replaced, Task Setup, Started");
}

TEST_F(OneWriter, AFullNodeKeepsADiskUntilTheServersReleaseIt) {
    const Uuid id = w.push(with_sticky_disk());
    w.reports_local_allocs = false;
    w.exit(id, "main", 1);
    w.feed(DiskRoom{.used = 99});
    protocol::AllocAnswer response{.gone = true, .locates_data = true, .disk_needed = true};
    w.tell(protocol::WatchKind::Alloc, response);
    w.feed(DiskRoom{.used = 99});
    EXPECT_NE(w.node->alloc(id), nullptr);
    response.disk_needed = false;
    w.tell(protocol::WatchKind::Alloc, response);
    w.feed(DiskRoom{.used = 99});
    EXPECT_EQ(w.node->alloc(id), nullptr);
    EXPECT_TRUE(w.watches.empty());
}

TEST_F(OneWriter, ASupersededDiskIsDeletedOnlyIfThatEndsAShortage) {
    w.disk_bytes = 200 << 20;
    const Uuid id = w.push(with_sticky_disk());
    w.reports_local_allocs = false;
    w.exit(id, "main", 1);
    w.tell(
        protocol::WatchKind::Alloc,
        protocol::AllocAnswer{
            .gone = true, .locates_data = true, .disk_needed = true, .disk_superseded = true
        }
    );
    w.feed(DiskRoom{.used = 99, .inodes_used = 99, .free_bytes = std::uint64_t{8} << 30});
    w.feed(DiskRoom{.used = 99, .free_bytes = 100 << 20});
    w.call({.method = protocol::CallMethod::Gc});
    ASSERT_NE(w.node->alloc(id), nullptr);
    w.feed(DiskRoom{.used = 99, .free_bytes = 900 << 20});
    w.advance(seconds(1));
    EXPECT_EQ(w.last_state(id, "main").events.back().type, "Disk Deleted");
    EXPECT_EQ(w.node->alloc(id), nullptr);
    EXPECT_TRUE(w.watches.empty());
}

TEST_F(OneWriter, APortIsFreeOnlyWhenTheDriverHasRemovedItsTask) {
    const auto with_port = [](model::Allocation& alloc) {
        alloc.allocated_resources.ensure().shared.ensure().ports.push_back({"http", 80});
    };
    w.push_changed(alloc_id(1), service(), with_port);
    w.destroy_error = Error{ErrorCode::Unavailable, "the engine is down"};
    w.push_stop(alloc_id(1));
    w.push_changed(alloc_id(2), service(), with_port);
    w.advance(minutes(2));
    EXPECT_EQ(w.reported[alloc_id(1)].client_status, model::AllocClientStatus::Complete);
    EXPECT_FALSE(w.runs(alloc_id(2), "main"));
    EXPECT_THAT(last_message(w, alloc_id(2)), HasSubstr("may still use port 80"));
    w.destroy_error.reset();
    w.advance(kStopGrace);
    EXPECT_FALSE(w.runs(alloc_id(1), "main"));
    EXPECT_TRUE(w.runs(alloc_id(2), "main"));
}

TEST_F(OneWriter, TheFactsOfAHandoverMatchWhatItsEventsSay) {
    const Uuid id = push_after(w, with_sticky_disk(), 2, alloc_id(1));
    w.tell(protocol::WatchKind::Alloc, disk_on_another_node());
    Map<model::TaskState> tasks = w.reported[id].task_states;
    ASSERT_TRUE(tasks.at("main").handover);
    const model::HandoverFacts facts = model::handover_of(tasks);
    EXPECT_EQ(facts.disk_from, disk_on_another_node().disk_from);
    tasks.at("main").handover = Box<model::HandoverFacts>();
    EXPECT_TRUE(model::handover_of(tasks) == facts) << "as a released node reports it";
    tasks = w.reported[id].task_states;
    tasks.at("main").events.clear();
    EXPECT_TRUE(model::handover_of(tasks) == facts);
}

TEST_F(OneWriter, AWriterHasStoppedOnlyWhenItsDriverSaysSo) {
    const auto job = writer_of_volume("example", "single-node-single-writer");
    const Uuid first = w.push(job);
    w.push_stop(first);
    const Uuid second = push_after(w, job, 2, first);
    w.advance(minutes(10));
    EXPECT_EQ(w.reported[first].client_status, model::AllocClientStatus::Running);
    EXPECT_THAT(last_message(w, first), HasSubstr("driver to confirm that the task has exited"));
    EXPECT_EQ(std::get<CallStop>(w.calls.back().what).signal, 9);
    EXPECT_FALSE(w.runs(second, "main"));
    w.exit(first, "main", 137);
    EXPECT_TRUE(w.runs(second, "main"));
}

TEST_F(OneWriter, ATaskWithoutDataDoesNotWaitForABrokenDriver) {
    const Uuid first = w.push(service());
    w.push_stop(first);
    const Uuid second = push_after(w, service(), 2, first);
    w.advance(seconds(30) + kStopGrace);
    EXPECT_TRUE(w.runs(second, "main"));
}

/// An allocation with a sticky disk that the servers stop listing without releasing it.
struct OrphanedDisk : ::testing::Test {
    void orphan(const std::string& type) {
        job->type = type;
        w.reports_local_allocs = false;
        w.connect();
        first = w.push(job);
        w.tell(protocol::WatchKind::Alloc, nothing_known);
        w.push_full_set({});
        // The servers refuse the watch of an allocation that they do not know.
        w.watches.clear();
        ASSERT_TRUE(w.running.empty());
    }
    template <class Work>
    std::ptrdiff_t count_calls() const {
        return std::ranges::count_if(w.files, [](const env::FileCall& call) {
            return std::holds_alternative<Work>(call.work);
        });
    }

    World w;
    std::shared_ptr<model::Job> job = with_sticky_disk();
    Uuid first;
    const protocol::AllocAnswer nothing_known{.gone = true, .locates_data = true};
};

TEST_F(OrphanedDisk, IsKeptForTheGracePeriodAcrossRestarts) {
    orphan("service");
    w.advance(kOrphanedDiskKept - hours(1));
    w.feed(DiskRoom{.used = 99});
    w.crash();
    w.boot();
    w.connect();
    w.push_full_set({});
    w.advance(minutes(59));
    EXPECT_EQ(count_calls<env::RemoveAllocDir>(), 0);
    w.advance(minutes(2));
    EXPECT_EQ(count_calls<env::RemoveAllocDir>(), 0) << "the servers are asked first";
    w.tell(protocol::WatchKind::Alloc, nothing_known);
    EXPECT_EQ(count_calls<env::RemoveAllocDir>(), 1);
    EXPECT_TRUE(w.state.empty());
}

TEST_F(OrphanedDisk, IsKeptWhileTheServersHaveItsRecord) {
    orphan("service");
    w.advance(kOrphanedDiskKept);
    w.tell(
        protocol::WatchKind::Alloc, protocol::AllocAnswer{.locates_data = true, .disk_needed = true}
    );
    EXPECT_EQ(count_calls<env::RemoveAllocDir>(), 0);
}

TEST_F(OrphanedDisk, GoesBackToASystemJob) {
    orphan("system");
    const Uuid second = w.push(job);
    w.tell(protocol::WatchKind::Alloc, nothing_known);
    EXPECT_EQ(w.events(second, "main"), "Received, Disk, Task Setup, Started");
    EXPECT_EQ(count_calls<env::MoveAllocData>(), 1);
}

TEST_F(OrphanedDisk, GoesBackToAServiceWithAReport) {
    orphan("service");
    const Uuid second = w.push(job);
    w.tell(protocol::WatchKind::Alloc, nothing_known);
    EXPECT_EQ(w.events(second, "main"), "Received, Disk, Data Replaced, Task Setup, Started");
}

TEST_F(OrphanedDisk, DoesNotGoToAJobThatWasPurged) {
    orphan("service");
    const auto other = std::make_shared<model::Job>(*job);
    other->create_index = Index(99);
    const Uuid second = w.push(other);
    w.tell(protocol::WatchKind::Alloc, nothing_known);
    EXPECT_EQ(w.events(second, "main"), "Received, Task Setup, Started");
}

TEST_F(OneWriter, AnAllocationThatRanBeforeAndHasNoFilesIsReported) {
    w.push_changed(alloc_id(1), with_sticky_disk(), [](model::Allocation& alloc) {
        alloc.client_status = model::AllocClientStatus::Running;
    });
    EXPECT_EQ(w.events(alloc_id(1), "main"), "Received, Data Replaced, Task Setup, Started");
}

TEST_F(OneWriter, ADirectoryThatIsMissingAfterARebootIsReported) {
    const Uuid id = w.push(with_sticky_disk());
    w.crash();
    w.running.clear();
    w.alloc_data_made = true;
    w.boot();
    w.connect();
    w.push_full_set({id});
    EXPECT_THAT(w.events(id, "main"), HasSubstr("Data Replaced"));
}

TEST_F(OneWriter, ALeaseRunsOnThroughARestartOfTheAgentAndEndsWithAKill) {
    const auto job = service();
    job->task_groups[0].disconnect.ensure().stop_on_client_after = minutes(1);
    const Uuid id = w.push(job);
    w.feed(SessionDown{});
    w.advance(seconds(50));
    w.crash();
    w.boot();
    w.advance(seconds(11));
    EXPECT_THAT(w.events(id, "main"), HasSubstr("Killing"));
    w.advance(seconds(20));
    w.crash();
    w.boot();
    w.advance(seconds(12));
    EXPECT_EQ(std::get<CallStop>(w.calls.back().what).signal, 9);
}

TEST_F(OneWriter, ATaskWhoseStartWasInterruptedGetsItsKillTimeout) {
    for (const bool has_process : {true, false}) {
        const auto job = service();
        job->task_groups[0].disconnect.ensure().stop_on_client_after = minutes(1);
        w.holds_starts = true;
        const Uuid id = w.push(job);
        w.crash();
        if (!has_process) {
            w.running.clear();
        }
        w.boot();
        w.connect();
        w.push_stop(id);
        if (has_process) {
            EXPECT_EQ(
                std::get<CallStop>(w.calls.back().what).timeout,
                job->task_groups[0].tasks[0].kill_timeout
            );
            EXPECT_EQ(w.last_state(id, "main").state, "pending");
            w.exit(id, "main", 0);
        }
        EXPECT_EQ(w.last_state(id, "main").state, "dead");
    }
}

TEST_F(OneWriter, ARestartRepeatsASignalThatTheDriverCouldNotSend) {
    const auto job = service();
    const Uuid id = w.push(job);
    w.call({.method = protocol::CallMethod::Restart, .alloc_id = id});
    const DriverCall first = w.calls.back();
    w.feed(DriverEvent{first.ticket, first.id, CallDone{fail(ErrorCode::Unavailable, "down")}});
    w.advance(kStopGrace);
    EXPECT_NE(w.calls.back().ticket, first.ticket);
    EXPECT_TRUE(std::holds_alternative<CallStop>(w.calls.back().what));
}

}  // namespace
}  // namespace nl::client
