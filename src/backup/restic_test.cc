// Tests snapshot expiry and selection, and that a failed restore loses no data.
#include "backup/restic.h"

#include "backup/volume_directory.h"
#include "io/files.h"
#include "io/testing/temp_dir.h"

#include <gtest/gtest.h>

namespace nl::backup {
namespace {

using SnapshotIds = std::vector<std::string>;

/// The snapshots are out of order, and one was created by running restic directly.
std::vector<ResticSnapshot> some_snapshots() {
    return read_restic_snapshots(R"([
        {"id": "bbbb0002ff", "time": "2026-03-02T04:00:00.5+01:00", "hostname": "n1",
         "tags": ["series=one", "root=70:70:700"]},
        {"id": "aaaa0001ff", "time": "2026-03-01T03:00:00Z", "hostname": "n1", "tags": ["series=one"]},
        {"id": "bbbb0003ff", "time": "2026-03-02T03:30:00Z", "hostname": "n1", "tags": ["series=two"]},
        {"id": "cccc0000ff", "time": "2026-02-01T03:00:00Z", "hostname": "n1"}])")
        .value();
}

TEST(BackupSnapshots, OnlyTheOldestOfTheOwnSeriesExpire) {
    const auto all = some_snapshots();
    EXPECT_EQ(expired_snapshots(all, "one", 1), SnapshotIds{"aaaa0001"});
    EXPECT_EQ(expired_snapshots(all, "one", 2), SnapshotIds{});
    EXPECT_EQ(expired_snapshots(all, "one", 0), SnapshotIds{});
    EXPECT_EQ(expired_snapshots(all, "three", 1), SnapshotIds{});
}

TEST(BackupSnapshots, ManualBackupsDoNotShortenTheRecoveryWindow) {
    std::vector<ResticSnapshot> all;
    for (const char* id : {"manual1", "night1", "night2", "manual2", "manual3", "night3"}) {
        all.emplace_back().backup = {.id = id, .series = "one"};
        all.back().is_extra = id[0] == 'm';
    }
    EXPECT_EQ(expired_snapshots(all, "one", 2, false), (SnapshotIds{"manual1", "night1"}));
    EXPECT_EQ(expired_snapshots(all, "one", 4, false), SnapshotIds{});
    EXPECT_EQ(expired_snapshots(all, "one", 2, true).size(), 4U);
}

TEST(BackupSnapshots, ARestoreTakesItsOwnNewestAndNeverGuessesBetweenNodes) {
    auto all = some_snapshots();
    EXPECT_EQ(choose_snapshot(all, "", "one").value().root, "70:70:700");
    EXPECT_EQ(choose_snapshot(all, "", "new").value().backup.id, "bbbb0003");
    EXPECT_EQ(choose_snapshot(all, "aa", "two").value().backup.id, "aaaa0001");
    EXPECT_FALSE(choose_snapshot(all, "bbbb", "one"));
    EXPECT_FALSE(choose_snapshot(all, "dddd", "one"));
    EXPECT_FALSE(choose_snapshot({}, "", "one"));
    all.back().backup.node = "n2";
    EXPECT_FALSE(choose_snapshot(all, "", "new"));
    EXPECT_EQ(choose_snapshot(all, "", "one").value().backup.id, "bbbb0002");
    // One volume that was moved from node to node.
    for (ResticSnapshot& one : all) {
        one.backup.series = "one";
    }
    EXPECT_EQ(choose_snapshot(all, "", "new").value().backup.id, "bbbb0003");
}

TEST(BackupSnapshots, ALostVolumeIsFollowedThroughItsReplacements) {
    std::vector<ResticSnapshot> all{
        {.backup = {.id = "a1", .series = "first"}},
        {.backup = {.id = "b1", .series = "second"}, .continues = "a1"},
        {.backup = {.id = "b2", .series = "second"}, .continues = "a1"},
        {.backup = {.id = "c1", .series = "third"}, .continues = "b2"},
        {.backup = {.id = "x1", .series = "unrelated"}},
    };
    EXPECT_EQ(choose_snapshot(all, "first", "new").value().backup.id, "c1");
    // A replacement that was lost before its own first backup.
    EXPECT_EQ(choose_snapshot(all, "fourth", "new", "c1").value().backup.id, "c1");
    // The first volume was never lost, so the others come from a rehearsal.
    all.insert(all.begin() + 2, {.backup = {.id = "a2", .series = "first"}});
    EXPECT_EQ(choose_snapshot(all, "first", "new").value().backup.id, "a2");
}

TEST(BackupSnapshots, ALabelSnapshotCompletesItsBackup) {
    const auto all = read_restic_snapshots(R"([
        {"id": "aaaa0001", "time": "2027-01-01T00:00:00Z", "tags": ["incomplete"]},
        {"id": "aaaa0002", "time": "2000-01-01T00:00:00Z",
         "tags": ["incomplete", "labels-of=aaaa0001", "series=own"]}])")
                         .value();
    EXPECT_TRUE(all.front().is_incomplete);
    EXPECT_FALSE(all.back().is_incomplete);
    EXPECT_EQ(all.back().backup.series, "own");
}

TEST(BackupFolder, KeptFilesOutliveLaterRestores) {
    const io::TempDir temp;
    ASSERT_TRUE(io::write_file_atomic(temp.path() + "/old", "1"));
    const VolumeDirectory volume = inspect_volume_directory(temp.path(), "").value();
    const auto fill = [](const std::string& into) {
        return io::write_file_atomic(into + "/new", "2");
    };
    const auto keep = [] { return true; };
    const std::string kept = replace_volume_content(volume, "", fill, keep).value();
    EXPECT_NE(replace_volume_content(volume, "", fill, keep).value(), kept);
    EXPECT_EQ(replace_volume_content(volume, "", fill).value(), "");
    EXPECT_EQ(io::list_directory(kept).value(), SnapshotIds{"old"});
}

TEST(BackupFolder, ARestoreThatFailsLeavesWhatWasThere) {
    const io::TempDir temp;
    ASSERT_TRUE(io::write_file_atomic(temp.path() + "/old", "1"));
    const VolumeDirectory volume = inspect_volume_directory(temp.path(), "").value();
    Result<void> outcome = fail(ErrorCode::Unavailable, "the store is away");
    const auto fill = [&](const std::string& directory) {
        EXPECT_TRUE(io::write_file_atomic(directory + "/new", "2"));
        return outcome;
    };
    EXPECT_FALSE(replace_volume_content(volume, "", fill));
    EXPECT_EQ(io::list_directory(volume.path).value(), SnapshotIds{"old"});
    outcome = {};
    EXPECT_TRUE(replace_volume_content(volume, "", fill));
    EXPECT_EQ(io::list_directory(volume.path).value(), SnapshotIds{"new"});
}

TEST(BackupFolder, WhatARestoreHadMovedAsideWhenItBrokeOffStaysUntilOneSucceeds) {
    const io::TempDir temp;
    const std::string aside = fmt::format("{}/{}/old", temp.path(), kRestoreDirectory);
    ASSERT_TRUE(io::make_directories(aside));
    ASSERT_TRUE(io::write_file_atomic(aside + "/data", "1"));
    const VolumeDirectory volume = inspect_volume_directory(temp.path(), "").value();
    Result<void> outcome = fail(ErrorCode::Unavailable, "the store is away");
    const auto fill = [&](const std::string&) { return outcome; };
    EXPECT_FALSE(replace_volume_content(volume, "", fill));
    EXPECT_TRUE(io::exists(aside + "/data"));
    outcome = {};
    EXPECT_TRUE(replace_volume_content(volume, "", fill));
    EXPECT_TRUE(io::list_directory(volume.path).value().empty());
}

}  // namespace
}  // namespace nl::backup
