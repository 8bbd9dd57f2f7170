#include "agent/consensus/state_machine.h"

#include "agent/consensus/skip_requests.h"
#include "io/storage/snapshot_archive.h"
#include "io/testing/temp_dir.h"
#include "state/commands/records.h"
#include "state/commands/settings.h"
#include "state/features.h"

#include <gtest/gtest.h>

namespace nl::agent {
namespace {

template <class Body>
Bytes entry_of(const Body& body) {
    return encode(state::make_command(body, WallTime{1}));
}

state::commands::NamespaceUpsert add_namespace(const std::string& name) {
    state::commands::NamespaceUpsert command;
    command.rows.emplace_back().name = name;
    return command;
}

/// A saved state at index 1000 that results from this one command.
template <class Body>
Bytes saved_state_after(const Body& body) {
    state::Store store;
    EXPECT_TRUE(store.apply(Index(1000), state::make_command(body, WallTime{1})).result);
    Bytes saved;
    EXPECT_TRUE(state::Store::save(store.snapshot(), [&](BytesView chunk) -> Result<void> {
        saved += chunk;
        return {};
    }));
    return saved;
}

class StateMachineTest : public ::testing::Test {
protected:
    server::Committed next(Bytes data, Uuid request = {}) const {
        return {
            .index = machine_.position().index.next(),
            .term = term_,
            .kind = raft::EntryKind::Command,
            .request = request,
            .data = std::move(data)
        };
    }
    /// The state's response to an entry that can be applied.
    Result<void> apply(Bytes data) { return machine_.apply(next(std::move(data))).value().result; }
    Result<void> append(std::size_t from, std::size_t to) {
        return apply(entry_of(RestoreChunk{.offset = from, .data = saved_.substr(from, to - from)})
        );
    }
    Result<void> commit() {
        return apply(
            entry_of(RestoreChunk{.step = RestoreChunk::Step::Commit, .offset = saved_.size()})
        );
    }
    bool has_namespace(const std::string& name) {
        const state::Snapshot snapshot = machine_.store().snapshot();
        for (const auto& row : snapshot.namespaces()) {
            if (row.name == name) {
                return true;
            }
        }
        return false;
    }

    const io::TempDir directory_;
    StateMachine machine_{directory_.path()};
    Term term_{1};
    const Bytes saved_ = saved_state_after(add_namespace("restored"));
};

TEST_F(StateMachineTest, ChunksReplaceTheStateOnlyAtTheCommit) {
    ASSERT_TRUE(append(0, 50));
    ASSERT_TRUE(apply(entry_of(add_namespace("old"))));
    ASSERT_TRUE(append(50, saved_.size()));
    EXPECT_FALSE(has_namespace("restored"));
    EXPECT_FALSE(machine_.can_be_saved());
    ASSERT_TRUE(commit());
    EXPECT_TRUE(has_namespace("restored"));
    EXPECT_FALSE(has_namespace("old"));
    EXPECT_EQ(machine_.store().index(), Index(1001));
    EXPECT_TRUE(machine_.can_be_saved());
}

TEST_F(StateMachineTest, ARestoreSucceedsWithoutAUsableDisk) {
    machine_ = StateMachine(directory_.path() + "/missing");
    ASSERT_TRUE(append(0, 50));
    ASSERT_TRUE(append(50, saved_.size()));
    ASSERT_TRUE(commit());
    EXPECT_TRUE(has_namespace("restored"));
}

TEST_F(StateMachineTest, AnInterruptedRestoreChangesNothing) {
    ASSERT_TRUE(append(0, 50));
    EXPECT_FALSE(append(60, saved_.size())) << "a chunk is missing";
    EXPECT_FALSE(commit());

    ASSERT_TRUE(append(0, saved_.size()));
    ++term_;
    EXPECT_FALSE(commit()) << "the leader has changed";

    ASSERT_TRUE(append(0, saved_.size()));
    ASSERT_TRUE(apply(entry_of(RestoreChunk{.step = RestoreChunk::Step::Abort})));
    EXPECT_TRUE(machine_.can_be_saved());
    EXPECT_FALSE(commit());

    ASSERT_TRUE(append(0, saved_.size()));
    for (std::uint64_t i = 0; i <= StagedRestore::kIdleEntriesMax; ++i) {
        ASSERT_TRUE(apply(entry_of(state::commands::Noop{})));
    }
    EXPECT_TRUE(machine_.can_be_saved());
    EXPECT_FALSE(commit());
    EXPECT_FALSE(has_namespace("restored"));
}

TEST_F(StateMachineTest, AppliesTheSingleEntryOfEarlierVersions) {
    const Bytes entry = "NLRESTORE1" + io::gzip(saved_);
    EXPECT_TRUE(replaces_state(entry));
    EXPECT_FALSE(apply(entry.substr(0, entry.size() / 2)));
    ASSERT_TRUE(apply(entry));
    EXPECT_TRUE(has_namespace("restored"));
}

TEST_F(StateMachineTest, StopsAtARestoredStateOfAHigherFeatureLevel) {
    const Bytes newer =
        saved_state_after(state::commands::ClusterMetaSet{.feature_level = state::kFeatureLevel + 1}
        );
    const auto applied = machine_.apply(next("NLRESTORE1" + io::gzip(newer)));
    ASSERT_FALSE(applied);
    EXPECT_EQ(applied.error().code, ErrorCode::FailedPrecondition);
    EXPECT_EQ(machine_.position().index, Index(0));
}

TEST_F(StateMachineTest, AnUnreadableEntryIsAnErrorAndCanBeSkipped) {
    const server::Committed entry = next("\xff\xff\xff");
    ASSERT_FALSE(machine_.apply(entry));
    EXPECT_EQ(command_name(entry.data), "unreadable command");
    machine_.skip(entry);
    EXPECT_FALSE(machine_.can_be_saved());
    EXPECT_TRUE(machine_.apply(next(entry_of(SkipEntry{entry.index}))).value().confirms_skip);
    EXPECT_TRUE(machine_.can_be_saved());
}

TEST_F(StateMachineTest, TheRetryOfASkippedRequestIsSkippedToo) {
    const Uuid request = *Uuid::parse("11111111-2222-3333-4444-555555555555");
    const Bytes command = entry_of(add_namespace("poison"));
    machine_.skip(next(command, request));
    EXPECT_FALSE(machine_.apply(next(command, request)).value().result);
    EXPECT_FALSE(has_namespace("poison"));
}

TEST_F(StateMachineTest, NoticesThatItAppliedAnEntryWhichTheClusterSkipped) {
    ASSERT_TRUE(apply(entry_of(add_namespace("applied"))));
    const auto applied = machine_.apply(next(entry_of(SkipEntry{Index(1)})));
    ASSERT_FALSE(applied);
    EXPECT_EQ(applied.error().code, ErrorCode::Conflict);
}

TEST(SkipRequests, OnlyLaterWritesProveThatAnEntryWasApplied) {
    const auto proves = [](std::uint64_t term, std::uint64_t born, Bytes data) {
        const raft::Entry later{
            .index = Index(12),
            .term = Term(term),
            .kind = raft::EntryKind::Command,
            .data = std::move(data),
            .born = Index(born)
        };
        return proves_applied(later, Index(10), Term(2));
    };
    const Bytes write = entry_of(add_namespace("later"));
    EXPECT_FALSE(proves(2, 9, write));
    EXPECT_TRUE(proves(2, 10, write));
    EXPECT_TRUE(proves(3, 0, write));
    EXPECT_FALSE(proves(3, 0, entry_of(SkipEntry{Index(7)})));
}

}  // namespace
}  // namespace nl::agent
