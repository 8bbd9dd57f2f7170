// Archives and recovers a made-up log. tests/e2e/volumes/test_postgres_recovery.py uses real ones.
#include "backup/wal_archiver.h"

#include "backup/archive_fence.h"
#include "backup/postgres_recovery.h"
#include "backup/restore_check.h"
#include "io/files.h"
#include "io/testing/temp_dir.h"

#include <gtest/gtest.h>

#include <filesystem>

namespace nl::backup {
namespace {

constexpr std::uint64_t kTestSegmentBytes = 1U << 20;
constexpr WallTime kYear2000{946'684'800'000'000'000};

template <class... T>
Bytes packed_fields(T... values) {
    Bytes out;
    (out.append(reinterpret_cast<const char*>(&values), sizeof values), ...);
    return out;
}

Bytes test_record(std::uint8_t manager, std::uint8_t info, const Bytes& body) {
    Bytes out = packed_fields(
        static_cast<std::uint32_t>(24 + body.size()),
        0U,
        std::uint64_t{0},
        info,
        manager,
        std::uint16_t{0}
    );
    out += packed_fields(crc32c(out, crc32c(body))) + body;
    out.resize((out.size() + 7) / 8 * 8);
    return out;
}

/// Returns a segment with commits at these seconds of the year 2000.
Bytes test_segment(
    std::uint64_t number, std::initializer_list<std::int64_t> commits, bool is_complete
) {
    Bytes out = packed_fields(std::uint16_t{1}, std::uint16_t{2}, 1U, number * kTestSegmentBytes) +
                packed_fields(std::uint64_t{0}, std::uint64_t{7}, 1U << 20, 8192U);
    for (const std::int64_t time : commits) {
        out +=
            test_record(1, 0, packed_fields(std::uint8_t{255}, std::uint8_t{8}, time * 1'000'000));
    }
    out += is_complete ? test_record(0, 0x40, "") : "";
    out.resize(kTestSegmentBytes);
    return out;
}

class WalArchiverTest : public ::testing::Test {
protected:
    WalArchiverTest() {
        for (const char* name : {"/volume/pg/global", "/volume/pg/pg_wal", "/store"}) {
            std::filesystem::create_directories(root_ + name);
        }
        write("global/pg_control", "");
    }

    void write(const std::string& name, const Bytes& content) {
        ASSERT_TRUE(io::write_file_atomic(data_ + name, content));
    }
    static std::string wal_file(std::uint64_t number) {
        return "pg_wal/" + WalSegment{1, number, kTestSegmentBytes}.name();
    }
    void write_wal(
        std::uint64_t number, std::initializer_list<std::int64_t> commits, bool is_complete
    ) {
        write(wal_file(number), test_segment(number, commits, is_complete));
    }
    WalArchiver::Progress catch_up() { return archiver_.catch_up(store_, WallTime{1}).value(); }

    /// Turns the volume into a base backup that starts in segment 1, and prepares its recovery.
    Result<WallTime> recover(const std::string& id, WallTime target) {
        std::filesystem::remove_all(data_ + "pg_wal");
        std::filesystem::create_directory(data_ + "pg_wal");
        write_wal(1, {}, false);
        write(
            "backup_label", "START WAL LOCATION: 0/100028 (file " + wal_file(1).substr(7) + ")\n"
        );
        write("postgresql.auto.conf", "recovery_target = 'immediate'\n");
        const RecoveryPlan plan{{}, {store_.archive(id).value()}};
        return prepare_recovery(
            PostgresDirectory::find(root_ + "/volume").value(), store_, plan, target, 0
        );
    }
    std::string settings() { return io::read_file(data_ + "postgresql.auto.conf").value(); }

    io::TempDir temporary_;
    std::string root_ = temporary_.path();
    std::string data_ = root_ + "/volume/pg/";
    WalStore store_{drivers::open_output_directory(root_ + "/store", {}), "wal/", {"key"}};
    WalArchiver archiver_{root_ + "/volume", "series", true};
};

TEST_F(WalArchiverTest, UploadsOnlyChangesAndIgnoresRecycledFiles) {
    write_wal(1, {1}, false);
    write(wal_file(2), test_segment(0, {9}, true));
    const std::string id = catch_up().archive.id;
    EXPECT_FALSE(catch_up().has_uploaded);
    EXPECT_EQ(store_.archive(id)->last, 1);

    write_wal(1, {1, 2}, true);
    write_wal(2, {3}, false);
    archiver_ = WalArchiver(root_ + "/volume", "series", true);
    EXPECT_EQ(catch_up().needed_position, 2 * kTestSegmentBytes);
    EXPECT_EQ(recover(id, {}), kYear2000 + seconds(3));
}

TEST_F(WalArchiverTest, BeginsANewArchiveAfterAGapOrInACopy) {
    write_wal(1, {1}, false);
    const std::string first = catch_up().archive.id;
    std::filesystem::remove(data_ + wal_file(1));
    write_wal(3, {3}, false);
    const std::string second = catch_up().archive.id;
    EXPECT_NE(second, first);
    EXPECT_EQ(store_.archive(first)->last, 1);
    archiver_ = WalArchiver(root_ + "/volume", "another series", true);
    EXPECT_NE(catch_up().archive.id, second);
}

TEST_F(WalArchiverTest, SetsATargetOnlyIfPostgresWillReachIt) {
    write_wal(1, {1, 2, 3}, false);
    const std::string id = catch_up().archive.id;
    EXPECT_EQ(recover(id, kYear2000 + seconds(2)), kYear2000 + seconds(2));
    // This is the second record, after the page's header and one record of 40 bytes each.
    EXPECT_TRUE(settings().contains("recovery_target_lsn = '0/100050'"));
    EXPECT_FALSE(settings().contains("immediate"));
    EXPECT_EQ(recover(id, kYear2000 + seconds(3)), kYear2000 + seconds(3));
    EXPECT_FALSE(settings().contains("recovery_target_lsn = '0"));
}

TEST_F(WalArchiverTest, AHoleFailsTheRestoreInsteadOfEndingTheRecoveryEarly) {
    write_wal(1, {1, 2}, false);
    const std::string id = catch_up().archive.id;
    write_wal(2, {3}, true);
    write_wal(3, {4}, false);
    catch_up();
    EXPECT_TRUE(recover(id, {}).error().message.contains("damaged before the segment"));
    EXPECT_TRUE(recover(id, kYear2000 + seconds(1)));
    ASSERT_TRUE(store_.remove_before(store_.archive(id).value(), 3));
    EXPECT_TRUE(recover(id, {}).error().message.contains("missing the segment"));
    EXPECT_TRUE(store_.read_segment(store_.archive(id).value(), 3));
    ASSERT_TRUE(store_.remove(store_.archive(id).value()));
    EXPECT_TRUE(std::filesystem::is_empty(root_ + "/store"));
}

TEST_F(WalArchiverTest, APlanAgainstTheStoreFindsAMissingBaseBackupOrSegment) {
    write_wal(1, {1}, true);
    const std::string id = catch_up().archive.id;
    write_wal(2, {2}, true);
    write_wal(3, {3}, false);
    catch_up();
    const std::vector<WalArchive> archives = store_.archives({})->archives;
    std::vector<ResticSnapshot> bases;
    const auto problem = [&] {
        return RestoreChecker(store_, bases, archives).check(id, true)->problem;
    };
    const auto add_base = [&](std::int64_t number) {
        bases.emplace_back().backup = {.id = "b", .time = number, .archive = id};
        bases.back().wal_start = archives[0].segment(number).name();
    };
    EXPECT_TRUE(problem().contains("no base backup"));
    add_base(1);
    EXPECT_EQ(problem(), "");
    ASSERT_TRUE(store_.write_segment(archives[0], 2, test_segment(2, {2}, false)));
    EXPECT_TRUE(problem().contains("damaged before the segment"));
    ASSERT_TRUE(store_.remove_before(archives[0], 3));
    EXPECT_TRUE(problem().contains("missing the segment"));
    add_base(3);
    EXPECT_EQ(problem(), "");
    EXPECT_EQ(
        RestoreChecker(store_, bases, archives).unbroken_since(archives[0]).value(), WallTime{3}
    );
}

TEST_F(WalArchiverTest, AFenceClosesTheDatabaseAndLaterCommitsAreCounted) {
    write_wal(1, {1}, false);
    const std::string id = catch_up().archive.id;
    write("postgresql.auto.conf", "work_mem = 1\n");
    const auto is_fenced = [&] { return obey_fence(store_, root_ + "/volume", "series").value(); };
    const auto commits = [&] {
        return commits_after_fence(store_, store_.archive(id).value())->commits;
    };
    EXPECT_FALSE(is_fenced());
    const auto size = std::ssize(store_.read_segment(store_.archive(id).value(), 1).value());
    ASSERT_TRUE(store_.write_fence(id, {(1 << 20) + size}));
    EXPECT_TRUE(is_fenced());
    EXPECT_TRUE(settings().contains("restored_on_another_node"));
    EXPECT_EQ(commits(), 0);

    write_wal(1, {1, 2}, true);
    write_wal(2, {3}, false);
    catch_up();
    EXPECT_EQ(commits(), 2);
    ASSERT_TRUE(store_.remove_fence(id));
    EXPECT_FALSE(is_fenced());
    EXPECT_EQ(settings(), "work_mem = 1\n");
}

TEST_F(WalArchiverTest, SpooledWalIsReadAtOnceAndUploadedLaterUnlessItIsOutdated) {
    const std::string volume = root_ + "/volume";
    write_wal(1, {1}, false);
    const std::string id = catch_up().archive.id;
    WalStore spooling(drivers::open_output_directory(root_ + "/store", {}), "wal/", {"key"});
    spooling.use_spool(volume);
    const auto spool = [&] {
        return WalArchiver(volume, "series", false).catch_up(spooling, WallTime{1});
    };
    write_wal(1, {1, 2}, true);
    write_wal(2, {3}, false);
    ASSERT_TRUE(spool());
    EXPECT_EQ(spooling.archives({})->archives.at(0).last, 2);
    EXPECT_EQ(store_.archive(id)->last, 1);
    ASSERT_TRUE(store_.upload_spool(volume, "series"));
    EXPECT_TRUE(verify_wal(store_, {{}, store_.archives({})->archives}));
    EXPECT_EQ(store_.archive(id)->last, 2);

    write_wal(2, {3, 4}, false);
    ASSERT_TRUE(spool());
    write_wal(2, {3, 4, 5}, true);
    write_wal(3, {6}, false);
    catch_up();
    ASSERT_TRUE(store_.upload_spool(volume, "series"));
    EXPECT_EQ(io::list_directory(volume)->size(), 1U);
    EXPECT_EQ(recover(id, {}), kYear2000 + seconds(6));
}

TEST_F(WalArchiverTest, FollowsNoLinkOutOfTheVolume) {
    ASSERT_TRUE(io::write_file_atomic(root_ + "/outside", test_segment(1, {1}, false)));
    std::filesystem::create_symlink(root_ + "/outside", data_ + wal_file(1));
    EXPECT_FALSE(archiver_.catch_up(store_, WallTime{1}));
    EXPECT_TRUE(std::filesystem::is_empty(root_ + "/store"));
}

}  // namespace
}  // namespace nl::backup
