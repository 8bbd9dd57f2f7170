#include "agent/backups/backup_archive.h"

#include "io/entropy.h"
#include "io/files.h"

#include <gtest/gtest.h>

#include <filesystem>

namespace nl::agent {
namespace {

class BackupArchiveTest : public ::testing::Test {
protected:
    static constexpr std::size_t kChunk = 1U << 20;

    void SetUp() override { ASSERT_TRUE(io::make_directories(root_)); }
    void TearDown() override { std::filesystem::remove_all(root_); }

    Result<Bytes> read(const std::string& name) {
        Bytes out;
        NL_TRY_VOID(archive_.read(name, [&](BytesView data) {
            out += data;
            return Result<void>();
        }));
        return out;
    }

    void add_backup(const std::string& id, const std::vector<std::string>& layers) {
        BackupManifest manifest;
        manifest.layers = layers;
        for (const std::string& layer : layers) {
            ASSERT_TRUE(archive_.write(BackupArchive::layer_object(layer), io::source_of(layer)));
        }
        ASSERT_TRUE(archive_.write(BackupArchive::state_object(id), io::source_of(id)));
        ASSERT_TRUE(archive_.commit(id, manifest));
    }

    std::string root_ = ::testing::TempDir() + "archive-" + io::random_uuid().str();
    std::unique_ptr<drivers::OutputStore> store_ = drivers::open_output_directory(root_, {});
    BackupArchive archive_{*store_, "recovery-1", root_ + "/spool"};
};

TEST_F(BackupArchiveTest, ObjectsOfAnySizeRoundTrip) {
    for (const std::size_t size : {std::size_t{0}, kChunk - 1, kChunk, 2 * kChunk + 1}) {
        const Bytes data(size, 'x');
        ASSERT_TRUE(archive_.write("object", io::source_of(data)));
        EXPECT_TRUE(read("object").value_or("?") == data) << size;
    }
}

TEST_F(BackupArchiveTest, DamageIsDetected) {
    const Bytes data(kChunk, 'x');
    ASSERT_TRUE(archive_.write("object", io::source_of(data)));
    const std::string path = root_ + "/" + store_->list("_cluster/")->at(0).name;
    const Bytes sealed = *io::read_file(path);
    EXPECT_FALSE(sealed.contains("xxxxxxxx"));
    Bytes flipped = sealed;
    flipped.at(100) ^= 1;
    constexpr std::size_t kEmptyChunk = 28;
    for (const Bytes& damaged :
         {flipped, Bytes(), sealed + "x", sealed.substr(0, sealed.size() - kEmptyChunk)}) {
        ASSERT_TRUE(io::write_file_atomic(path, damaged));
        const auto result = read("object");
        ASSERT_FALSE(result);
        EXPECT_EQ(result.error().code, ErrorCode::Corruption);
    }
    ASSERT_TRUE(io::write_file_atomic(path + "2", sealed));
    EXPECT_FALSE(read("object2"));
}

TEST_F(BackupArchiveTest, PruningRetainsWhatRemainingBackupsNeed) {
    add_backup("1", {"old", "shared"});
    add_backup("2", {"shared"});
    ASSERT_TRUE(archive_.write(BackupArchive::state_object("3"), io::source_of("interrupted")));
    BackupArchive other_cluster(*store_, "recovery-2", "");
    ASSERT_TRUE(other_cluster.prune(0, ""));
    // After the clock was set back, the current backup is not the one with the highest ID.
    ASSERT_TRUE(archive_.prune(1, "1"));
    EXPECT_EQ(*archive_.backups(), (std::vector<std::string>{"1", "2"}));
    ASSERT_TRUE(archive_.prune(1, "2"));
    EXPECT_EQ(
        *archive_.objects(),
        (std::set<std::string>{"backups/2/manifest", "backups/2/state", "layers/shared"})
    );
}

TEST_F(BackupArchiveTest, ABackupOfOnlyTheStateDisplacesNoCompleteOne) {
    for (const char* id : {"1", "3", "5"}) {
        add_backup(id, {});
    }
    for (const char* id : {"2", "4"}) {
        BackupManifest manifest;
        manifest.has_only_state = true;
        ASSERT_TRUE(archive_.commit(id, manifest));
    }
    ASSERT_TRUE(archive_.prune(2, "5"));
    EXPECT_EQ(*archive_.backups(), (std::vector<std::string>{"3", "4", "5"}));
}

}  // namespace
}  // namespace nl::agent
