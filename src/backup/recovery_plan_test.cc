#include "backup/recovery_plan.h"

#include "backup/database_histories.h"
#include "backup/replica_set.h"

#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>

namespace nl::backup {
namespace {

constexpr const char* kLostSeries = "11111111-1111-1111-1111-111111111111";
constexpr const char* kNextSeries = "22222222-2222-2222-2222-222222222222";

/// Times and segment numbers are small integers.
class RecoveryPlanTest : public ::testing::Test {
protected:
    WalArchive& add_archive(
        const char* id,
        std::int64_t start,
        std::int64_t end,
        const char* parent = "",
        const char* base = ""
    ) {
        const auto from = std::ranges::find(archives_, parent, &WalArchive::id);
        const std::int64_t timeline = from == archives_.end() ? 1 : from->timeline + 1;
        return archives_.emplace_back(
            WalArchive{id, kLostSeries, parent, base, timeline, "", 1 << 20, start, end, start, end}
        );
    }

    void add_backup(const char* id, std::int64_t time, const char* archive = "") {
        ResticSnapshot& one = snapshots_.emplace_back();
        one.backup = {id, time, "node", kLostSeries, "consistent", archive};
        if (const auto own = std::ranges::find(archives_, archive, &WalArchive::id);
            own != archives_.end()) {
            one.backup.series = own->series;
            one.wal_start = own->segment(time).name();
        }
    }

    /// Returns the backup and then the archives, from the last one back.
    std::string plan(std::int64_t time = 0, const char* id = "", const char* series = kLostSeries) {
        const auto made = plan_recovery(snapshots_, archives_, {id, series, "", WallTime{time}});
        std::string out = made ? made->snapshot.backup.id : "none";
        for (const WalArchive& one : made ? made->archives : std::vector<WalArchive>()) {
            out += " " + one.id;
        }
        return out + (made && made->stops_at_backup ? " stop" : "") +
               (made && made->ends_at_gap ? " gap" : "");
    }

    std::string expired(const char* series = kLostSeries) {
        std::vector<std::string> out;
        for (const ExpiredWal& one : expired_wal(snapshots_, archives_, series)) {
            out.push_back(
                one.archive.id + (one.keep_from ? fmt::format("<{}", *one.keep_from) : "")
            );
        }
        return fmt::format("{}", fmt::join(out, " "));
    }

    std::vector<ResticSnapshot> snapshots_;
    std::vector<WalArchive> archives_;
};

TEST_F(RecoveryPlanTest, StartsAtTheLastBaseBackupBeforeTheTime) {
    add_archive("A", 10, 50);
    add_backup("b1", 20, "A");
    add_backup("b2", 40, "A");
    EXPECT_EQ(plan(), "b2 A");
    EXPECT_EQ(plan(39), "b1 A");
    EXPECT_EQ(plan(19), "none");
    EXPECT_EQ(plan(0, "b1"), "b1 A stop");
}

TEST_F(RecoveryPlanTest, FollowsTimelinesAndCanUndoARestore) {
    add_archive("A", 10, 50);
    add_backup("b1", 20, "A");
    add_backup("b2", 40, "A");
    add_archive("B", 60, 70, "A", "b1");
    add_archive("C", 80, 90, "B", "b1");
    EXPECT_EQ(plan(), "b1 C B A");
    EXPECT_EQ(plan(65), "b1 B A");
    EXPECT_EQ(plan(55), "b2 A");
    // This one has the same timeline number as B.
    add_archive("D", 95, 99, "A", "b2");
    EXPECT_EQ(plan(), "b2 D A");
}

TEST_F(RecoveryPlanTest, AnUpgradeThatWasUndoneCountsOnlyForItsOwnTime) {
    add_archive("A", 10, 99);
    add_backup("b1", 20, "A");
    add_archive("B", 40, 60);
    add_backup("b2", 45, "B");
    EXPECT_EQ(plan(), "b1 A");
    EXPECT_EQ(plan(80), "b1 A");
    EXPECT_EQ(plan(50), "b2 B");
}

TEST_F(RecoveryPlanTest, ALostNodeThatKeepsArchivingDoesNotWin) {
    add_archive("A", 10, 99);
    add_backup("b1", 20, "A");
    add_archive("B", 60, 70, "A", "b1");
    EXPECT_EQ(plan(), "b1 B A");
}

TEST_F(RecoveryPlanTest, ARecreatedVolumeHasAnEarlierHistoryButARestoredOneHasNone) {
    add_archive("A", 10, 50);
    add_backup("b1", 20, "A");
    add_archive("B", 60, 70).series = kNextSeries;
    add_backup("b2", 65, "B");
    const auto earlier = earlier_histories(snapshots_, archives_, kNextSeries);
    ASSERT_EQ(earlier.size(), 1U);
    EXPECT_EQ(earlier[0].series, kLostSeries);
    EXPECT_EQ(earlier[0].last, WallTime{50});
    EXPECT_EQ(plan(0, "A", kNextSeries), "b1 A");
    archives_[1].parent = "A";
    EXPECT_TRUE(earlier_histories(snapshots_, archives_, kNextSeries).empty());
}

TEST_F(RecoveryPlanTest, AnArchiveAfterAGapCountsOnceItHasABaseBackup) {
    add_archive("A", 10, 30);
    add_backup("b1", 20, "A");
    add_archive("B", 60, 90);
    EXPECT_EQ(plan(), "b1 A gap");
    add_backup("b2", 70, "B");
    EXPECT_EQ(plan(), "b2 B");
    EXPECT_EQ(plan(30), "b1 A");
    EXPECT_EQ(plan(45), "none");
    EXPECT_EQ(plan(65), "none");
}

TEST_F(RecoveryPlanTest, ACopyOfTheFilesIsUsedOnlyIfItIsNewerThanTheWal) {
    add_archive("A", 10, 50);
    add_backup("b1", 20, "A");
    add_backup("copy1", 30);
    EXPECT_EQ(plan(), "b1 A");
    add_backup("copy2", 60);
    EXPECT_EQ(plan(), "copy2");
    EXPECT_EQ(plan(45), "b1 A");
    archives_.clear();
    EXPECT_EQ(plan(45), "copy1");
}

TEST_F(RecoveryPlanTest, FollowsAReplacementButNotARehearsal) {
    add_archive("A", 10, 50);
    add_backup("b1", 20, "A");
    add_archive("B", 60, 70, "A", "b1").series = kNextSeries;
    EXPECT_EQ(plan(0, "", "new volume"), "b1 B A");
    EXPECT_EQ(plan(40, "", kNextSeries), "b1 A");
    EXPECT_EQ(plan(), "b1 A");
    archives_[0].end_time = 65;
    EXPECT_EQ(plan(0, kLostSeries, "new volume"), "b1 A");
    EXPECT_EQ(plan(0, "", kNextSeries), "b1 B A");
}

TEST_F(RecoveryPlanTest, AReplicatedDatabaseIsRestoredFromThePrimaryOfThatTime) {
    // The first primary was lost at 50, and uploaded its last WAL at 90.
    add_archive("A", 10, 90);
    add_backup("b1", 20, "A");
    add_archive("B", 60, 80).series = kNextSeries;
    const auto base_at = [&](std::int64_t time) {
        const auto made =
            plan_across_members(snapshots_, archives_, {kLostSeries, kNextSeries}, WallTime{time});
        return made ? made->snapshot.backup.id + (made->ends_at_gap ? " gap" : "") : "none";
    };
    EXPECT_EQ(base_at(0), "b1 gap");
    add_backup("b2", 70, "B");
    add_backup("standby", 95);
    EXPECT_EQ(base_at(0), "b2");
    EXPECT_EQ(base_at(75), "b2");
    EXPECT_EQ(base_at(65), "none");
    EXPECT_EQ(base_at(40), "b1");
}

TEST_F(RecoveryPlanTest, WalExpiresWithTheBackupsThatNeedIt) {
    add_archive("A", 10, 50);
    add_backup("b1", 20, "A");
    add_archive("B", 60, 70, "A", "b1");
    add_archive("C", 80, 99, "B", "b1");
    add_backup("b2", 90, "C");
    EXPECT_EQ(expired(), "A<20");
    snapshots_.erase(snapshots_.begin());
    EXPECT_EQ(expired(), "A B C<90");
}

TEST_F(RecoveryPlanTest, AnotherVolumesWalDoesNotExpireWhileItHasBackups) {
    add_archive("A", 10, 50);
    add_backup("b1", 20, "A");
    add_archive("B", 60, 99, "A", "b1").series = kNextSeries;
    add_backup("b2", 90, "B");
    EXPECT_EQ(expired(kNextSeries), "B<90");
}

TEST_F(RecoveryPlanTest, ANewDatabaseCompetesWithTheOldOnesOfItsMajorVersion) {
    const auto choices = [&](const char* chosen, std::int64_t since) {
        std::vector<std::string> out;
        for (const auto& one :
             competing_histories(snapshots_, archives_, chosen, WallTime{since})) {
            out.push_back(fmt::format("{} {}-{}", one.selector, one.first.unix_ns, one.last.unix_ns)
            );
        }
        return fmt::format("{}", fmt::join(out, ", "));
    };
    const auto add = [&](const char* id, std::int64_t time, const char* database, const char* wal) {
        add_backup(id, time, wal);
        snapshots_.back().database = database;
    };
    add_archive("old", 10, 29);
    add("unlabeled", 5, "", "");
    add("a", 11, "15-aa", "old");
    add("b", 20, "15-aa", "old");
    EXPECT_EQ(choices("b", 0), "");
    add("c", 30, "15-bb", "");
    add("d", 31, "15-bb", "");
    EXPECT_EQ(choices("d", 30), "old 11-29, d 30-31");
    // The change is too old, the user has gone back, or the major version is new.
    EXPECT_EQ(choices("d", 31), "");
    EXPECT_EQ(choices("b", 0), "");
    add("e", 40, "17-cc", "");
    EXPECT_EQ(choices("e", 0), "");
}

}  // namespace
}  // namespace nl::backup
