#include "backup/restorability.h"

#include "backup/backup_session.h"

#include <gtest/gtest.h>

namespace nl::backup {
namespace {

ResticSnapshot postgres_copy(
    std::int64_t hour, std::string_view consistency, const char* series = "own"
) {
    ResticSnapshot out;
    out.backup = {
        .id = fmt::to_string(hour),
        .time = hours(hour).ns,
        .series = series,
        .consistency = std::string(consistency)
    };
    out.has_live_postgres = true;
    return out;
}

TEST(Restorability, OnlyALiveDatabaseWithoutAnyDumpFails) {
    EXPECT_EQ(restorability(postgres_copy(1, model::kConsistentBackup)), Restorability::Consistent);
    EXPECT_EQ(restorability(postgres_copy(1, "")), Restorability::ByHand);
    ResticSnapshot copy = postgres_copy(1, model::kInconsistentBackup);
    EXPECT_EQ(restorability(copy), Restorability::Failed);
    copy.has_before = true;
    EXPECT_EQ(restorability(copy), Restorability::ByHand);
    copy.has_dump = true;
    EXPECT_EQ(restorability(copy), Restorability::FromDump);
    EXPECT_TRUE(has_unusable_database(copy));
    copy.has_live_postgres = false;
    EXPECT_FALSE(has_unusable_database(copy));
}

TEST(Restorability, AFallbackIsOfTheSameVolumeAndAtMostTwoDaysOlder) {
    const std::vector all{
        postgres_copy(1, model::kConsistentBackup),
        postgres_copy(2, model::kConsistentBackup),
        postgres_copy(20, model::kConsistentBackup, "other"),
        postgres_copy(30, model::kInconsistentBackup),
        postgres_copy(50, model::kInconsistentBackup)
    };
    EXPECT_EQ(newest_restorable(all, "own", Restorability::Consistent), &all[1]);
    EXPECT_EQ(fallback_for(all, all[4], WallTime{hours(50).ns}), &all[1]);
    EXPECT_EQ(fallback_for(all, all[3], WallTime{hours(51).ns}), nullptr);
}

TEST(Restorability, WorseBackupsDoNotDisplaceTheLastGoodOnes) {
    std::vector<ResticSnapshot> all;
    for (std::int64_t hour = 1; hour <= 7; ++hour) {
        all.push_back(postgres_copy(hour, model::kInconsistentBackup));
    }
    EXPECT_TRUE(last_good_backups(all, "own").empty());
    all[0].backup.consistency = model::kConsistentBackup;
    all[1].has_dump = all[2].has_dump = true;
    all[3].has_before = all[4].has_before = true;
    EXPECT_EQ(last_good_backups(all, "own"), (std::set<std::string>{"1", "3", "5"}));
    all[6].backup.consistency = model::kConsistentBackup;
    EXPECT_EQ(last_good_backups(all, "own"), std::set<std::string>{"7"});
}

TEST(CommandEnd, DependsOnTheExitStatusAndNotOnWhatTheOutputMentions) {
    using enum CommandEnd::Kind;
    const auto kind = [](const char* line) { return decode_command_end("the check", line).kind; };
    EXPECT_EQ(kind("ok"), Succeeded);
    EXPECT_EQ(kind("exit code 1: a child failed: exit code 137"), Failed);
    EXPECT_EQ(kind("it did not end within 1h"), Failed);
    EXPECT_EQ(kind("exit code 137"), Prevented);
    EXPECT_EQ(kind("the engine failed: exit code 1"), Prevented);
    EXPECT_EQ(decode_command_end("", "exit code 1: the check could not run: why").obstacle, "why");
}

TEST(Restorability, FailedBackupsExpireOnlyEachOther) {
    std::vector<ResticSnapshot> all;
    for (const char* id : {"good1", "good2", "bad1", "bad2", "bad3"}) {
        model::VolumeBackup& backup = all.emplace_back().backup;
        backup.id = id;
        backup.series = "one";
        backup.consistency = id[0] == 'g' ? model::kConsistentBackup : model::kInconsistentBackup;
    }
    using Ids = std::vector<std::string>;
    EXPECT_EQ(expired_snapshots(all, "one", 2), Ids{"bad1"});
    EXPECT_EQ(expired_snapshots(all, "one", 2, true, true), (Ids{"good1", "good2", "bad1"}));
    all.back().has_dump = true;
    EXPECT_EQ(expired_snapshots(all, "one", 2), Ids{"good1"});
}

}  // namespace
}  // namespace nl::backup
