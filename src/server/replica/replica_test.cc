// The replica loop on faulty stores and a faulty network, in virtual time.
#include "server/replica/replica.h"

#include "server/testing/replica_group.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <set>
#include <utility>

namespace nl::server {
namespace {

using testing::ReplicaGroup;

constexpr ServerId kOne{1};

ServerId must_lead(ReplicaGroup& group) {
    EXPECT_TRUE(group.run_to_leader(seconds(3))) << group.violation;
    return group.leader().value_or(kOne);
}

ServerId other_than(const ReplicaGroup& group, ServerId id) {
    for (const ServerId other : group.ids()) {
        if (other != id) {
            return other;
        }
    }
    return id;
}

ErrorCode code_of(const ReplicaGroup& group, Ticket ticket) {
    const auto ended = group.ended(ticket);
    EXPECT_TRUE(ended.has_value());
    EXPECT_TRUE(ended && !ended->result);
    return ended && !ended->result ? ended->result.error().code : ErrorCode::Internal;
}

void expect_committed(ReplicaGroup& group, Ticket ticket) {
    const auto ended = group.ended(ticket);
    ASSERT_TRUE(ended.has_value());
    EXPECT_TRUE(ended->result.has_value()) << ended->result.error().message;
}

TEST(Replica, ASoleVoterLeadsAtOnceAndCommitsAlone) {
    ReplicaGroup group({.voters = 1});
    group.run(milliseconds(10));
    EXPECT_EQ(group.leader(), kOne);
    const Ticket ticket = group.propose(kOne, "a");
    group.run(milliseconds(5));
    expect_committed(group, ticket);
    group.crash(kOne);
    group.restart(kOne);
    group.run(milliseconds(10));
    EXPECT_TRUE(group.state(kOne).seen.contains("a"));
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, AProposalIsCommittedOnAllServers) {
    ReplicaGroup group({});
    const ServerId leader = must_lead(group);
    const Ticket ticket = group.propose(leader, "a");
    group.run(milliseconds(30));
    expect_committed(group, ticket);
    for (const ServerId id : group.ids()) {
        EXPECT_TRUE(group.state(id).seen.contains("a"));
        EXPECT_EQ(group.told(id).members.size(), 3u);
    }
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, AFollowerSaysWhereTheLeaderIs) {
    ReplicaGroup group({});
    const ServerId leader = must_lead(group);
    group.run(milliseconds(100));
    const ServerId follower = other_than(group, leader);
    const Ticket ticket = group.propose(follower, "a");
    group.run(milliseconds(1));
    EXPECT_EQ(code_of(group, ticket), ErrorCode::NotLeader);
    EXPECT_THAT(
        group.ended(ticket)->result.error().message,
        ::testing::HasSubstr(fmt::format("10.0.0.{}:4647", leader))
    );
    EXPECT_EQ(group.replica(follower).leader(), leader);
}

TEST(Replica, TheQueueIsBoundedAndSaysSoAtOnce) {
    ReplicaGroup group({});
    const ServerId leader = must_lead(group);
    group.run(milliseconds(100));
    group.isolate(leader);
    std::vector<Ticket> tickets;
    for (int i = 0; i < 257; ++i) {
        tickets.push_back(group.propose(leader, fmt::format("c{}", i)));
    }
    group.run(milliseconds(1));
    EXPECT_EQ(code_of(group, tickets.back()), ErrorCode::ResourceExhausted);
    EXPECT_FALSE(group.ended(tickets[255]).has_value());
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, WhatComesWhileABatchIsUnderWayLeavesTogether) {
    ReplicaGroup group({});
    const ServerId leader = must_lead(group);
    group.run(milliseconds(100));
    const Index before = group.replica(leader).status().raft.last;
    std::vector<Ticket> tickets{group.propose(leader, "first")};
    group.run(microseconds(1));
    for (int i = 0; i < 5; ++i) {
        tickets.push_back(group.propose(leader, fmt::format("c{}", i)));
        group.run(microseconds(1));
    }
    EXPECT_EQ(group.replica(leader).status().raft.last, before.next());
    EXPECT_EQ(group.replica(leader).status().waiting_proposals, 6u);
    group.run(milliseconds(30));
    for (const Ticket ticket : tickets) {
        expect_committed(group, ticket);
    }
    EXPECT_EQ(group.replica(leader).status().waiting_proposals, 0u);
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, ABatchWaitsAMomentForThoseWhoWereJustAnswered) {
    ReplicaOptions options;
    options.gather_max = milliseconds(20);
    ReplicaGroup group({.options = options});
    const ServerId leader = must_lead(group);
    group.run(milliseconds(100));
    const auto last = [&] { return group.replica(leader).status().raft.last; };
    const auto propose = [&](int count) {
        std::vector<Ticket> tickets;
        for (int i = 0; i < count; ++i) {
            tickets.push_back(group.propose(leader, fmt::format("{}-{}", last(), i)));
        }
        group.run(microseconds(1));
        return tickets;
    };
    const auto wait_for = [&](Ticket ticket) {
        for (int i = 0; i < 10'000 && !group.ended(ticket); ++i) {
            group.run(microseconds(20));
        }
        expect_committed(group, ticket);
    };
    // Alone: at once, each time.
    const Index before = last();
    wait_for(propose(1).front());
    const Ticket alone = propose(1).front();
    EXPECT_EQ(last(), before + 2);
    // Four come meanwhile, and do not wait for the one.
    const Ticket of_four = propose(4).front();
    wait_for(alone);
    EXPECT_EQ(last(), before + 6);
    // Two more come, and wait until the four are back.
    propose(2);
    wait_for(of_four);
    propose(3);
    EXPECT_EQ(last(), before + 6);
    const Ticket of_six = propose(1).front();
    EXPECT_EQ(last(), before + 12);
    // Five of the six do not come back: the one waits no longer than it should.
    wait_for(of_six);
    const Ticket lonely = propose(1).front();
    group.run(milliseconds(1));
    EXPECT_EQ(last(), before + 12);
    group.run(microseconds(400));
    EXPECT_EQ(last(), before + 13);
    // Whoever comes long after a batch does not wait for it.
    const Ticket of_two = propose(2).front();
    wait_for(lonely);
    wait_for(of_two);
    group.run(milliseconds(2));
    propose(1);
    EXPECT_EQ(last(), before + 16);
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, WhatWaitsForItsBatchIsRefusedWhenTheLeadershipIsLost) {
    ReplicaGroup group({});
    const ServerId leader = must_lead(group);
    group.run(milliseconds(100));
    group.isolate(leader);
    const Ticket in_log = group.propose(leader, "in the log");
    group.run(milliseconds(1));
    const Ticket held = group.propose(leader, "held");
    group.run(seconds(1));
    // It never was in a log, so this is for sure.
    EXPECT_EQ(code_of(group, held), ErrorCode::NotLeader);
    EXPECT_FALSE(group.ended(in_log).has_value());
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, WithoutAQuorumAProposalEndsInTimeoutAfterFiveSeconds) {
    ReplicaGroup group({});
    const ServerId leader = must_lead(group);
    group.run(milliseconds(100));
    for (const ServerId id : group.ids()) {
        group.isolate(id);
    }
    const Ticket ticket = group.propose(leader, "a");
    group.run(milliseconds(4900));
    EXPECT_FALSE(group.ended(ticket).has_value());
    group.run(milliseconds(200));
    EXPECT_EQ(code_of(group, ticket), ErrorCode::Timeout);
}

TEST(Replica, AProposalThatWasReplacedIsRefusedForSure) {
    ReplicaGroup group({});
    const ServerId leader = must_lead(group);
    group.run(milliseconds(100));
    group.isolate(leader);
    const Ticket lost = group.propose(leader, "lost");
    group.run(seconds(1));
    const auto next = group.leader();
    ASSERT_TRUE(next && *next != leader);
    const Ticket kept = group.propose(*next, "kept");
    group.run(milliseconds(50));
    expect_committed(group, kept);
    group.network().heal();
    group.run(seconds(1));
    EXPECT_EQ(code_of(group, lost), ErrorCode::NotLeader);
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, NothingAcknowledgedIsLostWhenAllAreKilled) {
    ReplicaGroup group({.seed = 7});
    int next = 0;
    std::vector<std::string> acknowledged;
    for (int round = 0; round < 20; ++round) {
        const ServerId leader = must_lead(group);
        std::map<Ticket, std::string> asked;
        for (int i = 0; i < 30; ++i) {
            const std::string command = fmt::format("c{}", next++);
            asked[group.propose(leader, command)] = command;
            group.run(microseconds(group.rng().between(10, 1500)));
        }
        for (const ServerId id : group.ids()) {
            group.crash(id);
        }
        for (const auto& [ticket, command] : asked) {
            if (const auto ended = group.ended(ticket); ended && ended->result) {
                acknowledged.push_back(command);
            }
        }
        for (const ServerId id : group.ids()) {
            group.restart(id);
        }
    }
    must_lead(group);
    group.run(seconds(1));
    EXPECT_GT(acknowledged.size(), 100u);
    for (const ServerId id : group.ids()) {
        for (const std::string& command : acknowledged) {
            ASSERT_TRUE(group.state(id).seen.contains(command)) << command;
        }
    }
    EXPECT_EQ(group.violation, "");
}

// Of five servers only these pairs hear each other. How often the leadership changes in ten
// seconds, once the group has had two to settle.
int changes_with_links(const std::set<std::pair<int, int>>& links, std::uint64_t seed) {
    ReplicaGroup group({.seed = seed, .voters = 5});
    must_lead(group);
    for (int a = 1; a <= 5; ++a) {
        for (int b = a + 1; b <= 5; ++b) {
            if (!links.contains({a, b})) {
                const ServerId one{static_cast<std::uint64_t>(a)};
                const ServerId other{static_cast<std::uint64_t>(b)};
                group.network().cut(one, other);
                group.network().cut(other, one);
            }
        }
    }
    group.run(seconds(2));
    std::optional<ServerId> leader = group.leader();
    EXPECT_TRUE(leader.has_value());
    int changes = 0;
    for (int i = 0; i < 1000; ++i) {
        group.run(milliseconds(10));
        changes += group.leader() != leader ? 1 : 0;
        leader = group.leader();
    }
    const Ticket ticket = group.propose(leader.value_or(kOne), "still");
    group.run(milliseconds(50));
    expect_committed(group, ticket);
    EXPECT_EQ(group.violation, "");
    return changes;
}

TEST(Replica, AHalfConnectedGroupKeepsItsLeader) {
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
        // A bridge: only the third sees both pairs.
        EXPECT_EQ(changes_with_links({{1, 2}, {1, 3}, {2, 3}, {3, 4}, {3, 5}, {4, 5}}, seed), 0);
        // Two servers that see one other each.
        EXPECT_EQ(changes_with_links({{1, 2}, {1, 3}, {2, 3}, {1, 4}, {2, 5}}, seed), 0);
    }
}

TEST(Replica, AFailedWriteStopsTheServer) {
    ReplicaGroup group({});
    const ServerId leader = must_lead(group);
    group.run(milliseconds(100));
    group.log(leader).fail_with({ErrorCode::Unavailable, "the disk does not answer"});
    const Ticket ticket = group.propose(leader, "a");
    group.run(milliseconds(20));
    EXPECT_FALSE(group.is_up(leader));
    ASSERT_TRUE(group.fatal(leader).has_value());
    EXPECT_EQ(group.fatal(leader)->message, "the disk does not answer");
    // The others may commit it or not; they go on.
    static_cast<void>(ticket);
    EXPECT_TRUE(group.run_to_leader(seconds(2)));
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, ReadsWorkOnEveryServerAndSeeWhatWasAcknowledged) {
    ReplicaGroup group({});
    const ServerId leader = must_lead(group);
    const Ticket write = group.propose(leader, "a");
    group.run(milliseconds(30));
    expect_committed(group, write);
    for (const ServerId id : group.ids()) {
        const Ticket read = group.read(id);
        group.run(milliseconds(20));
        expect_committed(group, read);
        EXPECT_GE(*group.ended(read)->result, *group.ended(write)->result);
    }
    group.isolate(leader);
    const Ticket read = group.read(leader);
    group.run(seconds(1));
    EXPECT_EQ(code_of(group, read), ErrorCode::NotLeader);
}

ReplicaGroup::Settings with_small_snapshots() {
    ReplicaGroup::Settings s;
    s.options.snapshot_log_bytes_min = 4000;
    s.options.trailing_entries = 3;
    s.options.stream.chunk_bytes = 64;
    s.options.stream.resend_after = milliseconds(50);
    return s;
}

TEST(Replica, AFollowerFarBehindGetsASnapshotInChunks) {
    ReplicaGroup group(with_small_snapshots());
    const ServerId leader = must_lead(group);
    group.run(milliseconds(100));
    const ServerId behind = other_than(group, leader);
    group.crash(behind);
    for (int i = 0; i < 200; ++i) {
        group.propose(leader, fmt::format("command-{}", i));
        group.run(milliseconds(2));
    }
    EXPECT_GT(group.replica(leader).status().snapshot_index, Index{100});
    EXPECT_GT(group.replica(leader).status().raft.first, Index{50});
    group.network().set_faults(
        {.loss_percent = 10, .duplicate_percent = 10, .delay_max = milliseconds(5)}
    );
    group.restart(behind);
    group.run(seconds(5));
    EXPECT_EQ(group.applied(behind), group.applied(leader));
    EXPECT_EQ(group.state(behind).seen.size(), 200u);
    EXPECT_GT(group.replica(behind).status().snapshot_index, Index{100});
    // And it starts again from what it was given.
    group.crash(behind);
    group.restart(behind);
    group.run(seconds(1));
    EXPECT_EQ(group.state(behind).seen.size(), 200u);
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, ASnapshotThatCannotBeReadIsNotInstalled) {
    ReplicaGroup group(with_small_snapshots());
    const ServerId leader = must_lead(group);
    const ServerId behind = other_than(group, leader);
    group.crash(behind);
    for (int i = 0; i < 100; ++i) {
        group.propose(leader, fmt::format("command-{}", i));
        group.run(milliseconds(2));
    }
    const Index snapshot = group.replica(leader).status().snapshot_index;
    group.snapshots(leader).rot(snapshot);
    group.restart(behind);
    group.run(seconds(3));
    EXPECT_LT(group.applied(behind), Index{50});
    // The next one is whole, and with it the follower comes along.
    for (int i = 0; i < 100; ++i) {
        group.propose(leader, fmt::format("more-{}", i));
        group.run(milliseconds(2));
    }
    group.run(seconds(5));
    EXPECT_EQ(group.applied(behind), group.applied(leader));
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, ADamagedServerIsFilledAgainAndTakesNoPartBefore) {
    ReplicaGroup group({});
    const ServerId leader = must_lead(group);
    for (int i = 0; i < 20; ++i) {
        group.propose(leader, fmt::format("c{}", i));
        group.run(milliseconds(5));
    }
    const ServerId damaged = other_than(group, leader);
    group.crash(damaged);
    ASSERT_TRUE(group.log(damaged).rot(Index{10}));
    group.isolate(damaged);
    group.restart(damaged);
    group.run(seconds(2));
    EXPECT_TRUE(group.replica(damaged).status().raft.repairing);
    EXPECT_EQ(group.replica(damaged).status().raft.role, raft::Role::Follower);
    EXPECT_EQ(group.replica(damaged).status().raft.last, Index{9});
    group.network().heal();
    group.run(seconds(1));
    EXPECT_FALSE(group.replica(damaged).status().raft.repairing);
    EXPECT_EQ(group.state(damaged).seen.size(), 20u);
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, DamageIsFoundWhileTheServerRunsAndASnapshotTakesItsPlace) {
    ReplicaGroup::Settings settings{.voters = 1};
    settings.options.scrub_pause = settings.options.scrub_again = milliseconds(20);
    settings.options.scrub_bytes = 20;
    ReplicaGroup group(settings);
    group.run(milliseconds(10));
    for (int i = 0; i < 20; ++i) {
        group.propose(kOne, fmt::format("c{}", i));
        group.run(milliseconds(3));
    }
    ASSERT_TRUE(group.log(kOne).rot(Index{10}, true));
    group.run(seconds(2));
    EXPECT_EQ(group.replica(kOne).status().damage_found, 1u);
    EXPECT_GT(group.log(kOne).first(), Index{10});
    // The only server of its cluster: without that, this start would have failed.
    group.crash(kOne);
    group.restart(kOne);
    group.run(milliseconds(10));
    ASSERT_TRUE(group.is_up(kOne));
    EXPECT_EQ(group.state(kOne).seen.size(), 20u);
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, AServerWhoseDiskWentBackTakesNoPartUntilItIsWholeAgain) {
    ReplicaGroup group({});
    const ServerId leader = must_lead(group);
    group.propose(leader, "old");
    group.run(milliseconds(50));
    const ServerId restored = other_than(group, leader);
    group.crash(restored);
    const fakes::LogStore::Content image = group.log(restored).durable();
    group.restart(restored);
    for (int i = 0; i < 20; ++i) {
        group.propose(leader, fmt::format("c{}", i));
        group.run(milliseconds(5));
    }
    group.crash(restored);
    group.log(restored).put_back(image);
    group.restart(restored);
    const Index acknowledged = group.replica(leader).status().raft.last;
    EXPECT_LT(group.replica(restored).status().raft.last, acknowledged);
    bool was_repairing = false;
    for (int i = 0; i < 300; ++i) {
        group.run(milliseconds(1));
        was_repairing = was_repairing || group.replica(restored).is_repairing();
    }
    EXPECT_TRUE(was_repairing);
    EXPECT_FALSE(group.replica(restored).is_repairing());
    EXPECT_EQ(group.state(restored).seen.size(), 21u);
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, WhatDamageTookIsRememberedWhenTheLogBeginsAnew) {
    ReplicaGroup group(with_small_snapshots());
    const ServerId leader = must_lead(group);
    const ServerId damaged = other_than(group, leader);
    for (int i = 0; i < 100; ++i) {
        group.propose(leader, fmt::format("command-{}", i));
        group.run(milliseconds(2));
    }
    group.run(milliseconds(50));
    group.crash(damaged);
    // The log cannot be joined to the snapshot any more, so it is given up, with whole entries
    // behind the damage that this server had acknowledged.
    const Index snapshot = group.snapshots(damaged).indexes().back();
    ASSERT_LT(snapshot, group.log(damaged).last());
    ASSERT_TRUE(group.log(damaged).rot(snapshot));
    group.isolate(damaged);
    for (int i = 0; i < 3; ++i) {
        group.restart(damaged);
        group.run(milliseconds(20));
        ASSERT_TRUE(group.is_up(damaged));
        EXPECT_TRUE(group.replica(damaged).is_repairing()) << "start " << i + 1;
        group.crash(damaged);
    }
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, ADamagedServerGivesNoVoteThatCouldLoseAnEntry) {
    // Two of three hold an entry. One of them is damaged; the third, which lacks it, must not be
    // elected by it.
    ReplicaGroup group({.seed = 3});
    const ServerId leader = must_lead(group);
    group.run(milliseconds(200));
    const auto ids = group.ids();
    const ServerId second = ids[0] != leader ? ids[0] : ids[1];
    const ServerId third = ids[2] != leader ? ids[2] : ids[1];
    ASSERT_NE(second, third);
    group.isolate(third);
    const Ticket ticket = group.propose(leader, "precious");
    group.run(milliseconds(50));
    expect_committed(group, ticket);
    const Index at = *group.ended(ticket)->result;
    group.crash(leader);
    group.crash(second);
    ASSERT_TRUE(group.log(second).rot(at));
    group.network().heal();
    group.restart(second);
    group.run(seconds(3));
    EXPECT_FALSE(group.leader().has_value());
    group.restart(leader);
    group.run(seconds(3));
    EXPECT_TRUE(group.leader().has_value());
    EXPECT_TRUE(group.state(third).seen.contains("precious"));
    EXPECT_TRUE(group.state(second).seen.contains("precious"));
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, ASoleServerWithADamagedLogSaysSo) {
    ReplicaGroup group({.voters = 1});
    group.run(milliseconds(10));
    for (int i = 0; i < 5; ++i) {
        group.propose(kOne, fmt::format("c{}", i));
        group.run(milliseconds(5));
    }
    group.crash(kOne);
    ASSERT_TRUE(group.log(kOne).rot(Index{3}));
    group.restart(kOne);
    EXPECT_FALSE(group.is_up(kOne));
    ASSERT_TRUE(group.fatal(kOne).has_value());
    EXPECT_EQ(group.fatal(kOne)->code, ErrorCode::Corruption);
    EXPECT_THAT(group.fatal(kOne)->message, ::testing::HasSubstr("log entries 3 to 6 are damaged"));
}

TEST(Replica, AServerJoinsIsPromotedAndTheLeaderLeaves) {
    ReplicaGroup group({.voters = 3, .spares = 1});
    const ServerId leader = must_lead(group);
    const ServerId fourth{4};
    group.run(milliseconds(100));
    const Ticket early = group.change(leader, raft::Promote{fourth});
    const Ticket added =
        group.change(leader, raft::AddLearner{ReplicaGroup::member(fourth, false)});
    const Ticket twice = group.change(leader, raft::Remove{leader});
    group.run(milliseconds(300));
    EXPECT_EQ(code_of(group, early), ErrorCode::InvalidArgument);
    EXPECT_EQ(code_of(group, twice), ErrorCode::Conflict);
    expect_committed(group, added);
    EXPECT_EQ(group.told(fourth).members.size(), 4u);
    EXPECT_EQ(group.told(fourth).find(leader)->address, fmt::format("10.0.0.{}:4647", leader));
    const Ticket promoted = group.change(leader, raft::Promote{fourth});
    group.run(milliseconds(100));
    expect_committed(group, promoted);
    const Ticket removed = group.change(leader, raft::Remove{leader});
    group.run(milliseconds(700));
    expect_committed(group, removed);
    const auto next = group.leader();
    ASSERT_TRUE(next.has_value());
    EXPECT_NE(*next, leader);
    const Ticket write = group.propose(*next, "after");
    group.run(milliseconds(50));
    expect_committed(group, write);
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, AChangeOfTheMembershipWaitsForTheOneBefore) {
    ReplicaGroup group({.voters = 3, .spares = 1});
    const ServerId leader = must_lead(group);
    const ServerId fourth{4};
    group.run(milliseconds(100));
    const Ticket added =
        group.change(leader, raft::AddLearner{ReplicaGroup::member(fourth, false)}, true);
    const Ticket promoted = group.change(leader, raft::Promote{fourth}, true);
    const Ticket removed = group.change(leader, raft::Remove{fourth}, true);
    group.run(milliseconds(300));
    for (const Ticket ticket : {added, promoted, removed}) {
        expect_committed(group, ticket);
    }
    EXPECT_EQ(group.told(leader).members.size(), 3u);
    // Without a quorum none is committed: the first may be later, the one behind it never.
    for (const ServerId id : group.ids()) {
        if (id != leader) {
            group.crash(id);
        }
    }
    const Ticket stuck = group.change(leader, raft::Demote{other_than(group, leader)}, true);
    const Ticket behind = group.change(leader, raft::Remove{other_than(group, leader)}, true);
    group.run(seconds(6));
    EXPECT_EQ(code_of(group, stuck), ErrorCode::Timeout);
    EXPECT_THAT(
        code_of(group, behind), ::testing::AnyOf(ErrorCode::Conflict, ErrorCode::NotLeader)
    );
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, LeadershipIsHandedOverOnRequest) {
    ReplicaGroup group({});
    const ServerId leader = must_lead(group);
    group.run(milliseconds(100));
    const ServerId heir = other_than(group, leader);
    const Ticket ticket = group.transfer(leader, heir);
    group.run(milliseconds(60));
    expect_committed(group, ticket);
    EXPECT_EQ(group.leader(), heir);
    const Ticket refused = group.transfer(leader, heir);
    group.run(milliseconds(1));
    EXPECT_EQ(code_of(group, refused), ErrorCode::NotLeader);
}

TEST(Replica, AnotherLeaderIsFoundWithinASecond) {
    for (std::uint64_t seed = 1; seed <= 50; ++seed) {
        ReplicaGroup group({.seed = seed});
        const ServerId leader = must_lead(group);
        group.run(milliseconds(500));
        group.crash(leader);
        const Instant killed = group.now();
        ASSERT_TRUE(group.run_to_leader(seconds(1))) << seed;
        EXPECT_LE(group.now() - killed, milliseconds(600)) << seed;
    }
}

TEST(Replica, MalformedMessagesAreCountedAndHarmless) {
    ReplicaGroup group({});
    must_lead(group);
    Rng rng(5);
    for (int i = 0; i < 500; ++i) {
        Bytes junk;
        for (std::uint64_t n = rng.below(60); n > 0; --n) {
            junk.push_back(static_cast<char>(rng.below(256)));
        }
        group.network().send(
            {.from = ServerId(1 + rng.below(4)),
             .to = kOne,
             .channel = static_cast<env::Channel>(rng.below(3)),
             .bytes = junk}
        );
    }
    group.run(seconds(1));
    EXPECT_GT(group.replica(kOne).status().messages_malformed, 400u);
    const ServerId leader = must_lead(group);
    const Ticket ticket = group.propose(leader, "a");
    group.run(milliseconds(50));
    expect_committed(group, ticket);
    EXPECT_EQ(group.violation, "");
}

TEST(Replica, EntriesOfTheLogCanBeRead) {
    ReplicaGroup group({.voters = 1});
    group.run(milliseconds(10));
    group.propose(kOne, "a");
    group.propose(kOne, "b");
    group.run(milliseconds(10));
    const auto entries = group.replica(kOne).entries(Index{2}, 10);
    ASSERT_TRUE(entries.has_value());
    ASSERT_EQ(entries->size(), 2u);
    EXPECT_EQ((*entries)[1].data, "b");
    EXPECT_EQ(group.replica(kOne).entries(Index{9}, 1).error().code, ErrorCode::NotFound);
}

}  // namespace
}  // namespace nl::server
