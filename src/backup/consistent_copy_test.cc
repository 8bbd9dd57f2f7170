// Tests the detection of changes, the local copy, and the pause of a volume's writers.
#include "backup/consistent_copy.h"

#include "io/files.h"
#include "io/testing/temp_dir.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace nl::backup {
namespace {

namespace fs = std::filesystem;

Result<void> always_continue() {
    return {};
}

class CopiedVolume : public testing::Test {
protected:
    CopiedVolume() { fs::create_directories(source_ + "/sub"); }

    void write(const std::string& name, const std::string& text) const {
        std::ofstream(source_ + "/" + name) << text;
    }
    std::unique_ptr<VolumeCopy> create() const {
        return VolumeCopy::create(source_, parent_, 0).value();
    }

    io::TempDir temp_;
    std::string source_ = temp_.path() + "/source";
    std::string parent_ = temp_.path() + "/copies";
};

TEST_F(CopiedVolume, LeavesOutWhatARestoreHasKept) {
    const std::int64_t before = survey_volume(source_)->disk_bytes;
    fs::create_directory(source_ + "/pgsql_tmp.before-restore");
    write("pgsql_tmp.before-restore/old", std::string(100'000, 'x'));
    EXPECT_EQ(survey_volume(source_)->disk_bytes, before);
    const auto copy = create();
    ASSERT_TRUE(copy->update(false, always_continue));
    EXPECT_EQ(io::list_directory(copy->path()).value(), std::vector<std::string>{"sub"});
}

TEST_F(CopiedVolume, FollowsEveryKindOfChange) {
    write("rewritten", "aaaa");
    write("shortened", "long text");
    write("sub/deleted", "x");
    write("linked", "old");
    fs::create_hard_link(source_ + "/linked", source_ + "/second-name");
    fs::create_directory_symlink(temp_.path(), source_ + "/outside");
    const auto copy = create();
    EXPECT_TRUE(copy->update(false, always_continue).value());
    EXPECT_FALSE(copy->update(false, always_continue).value());

    write("rewritten", "bbbb");
    write("shortened", "s");
    write("linked", "new");
    fs::remove_all(source_ + "/sub");
    write("sub", "now a file");
    fs::permissions(source_ + "/shortened", fs::perms::owner_all);
    EXPECT_TRUE(copy->update(false, always_continue).value());
    EXPECT_FALSE(copy->update(false, always_continue).value());

    EXPECT_EQ(io::list_directory(copy->path()).value(), io::list_directory(source_).value());
    for (const char* name : {"/rewritten", "/shortened", "/linked", "/second-name", "/sub"}) {
        const std::string copied = copy->path() + name;
        EXPECT_EQ(io::read_file(copied).value(), io::read_file(source_ + name).value()) << name;
        EXPECT_EQ(fs::status(copied).permissions(), fs::status(source_ + name).permissions());
        EXPECT_EQ(fs::last_write_time(copied), fs::last_write_time(source_ + name)) << name;
    }
    EXPECT_TRUE(fs::equivalent(copy->path() + "/linked", copy->path() + "/second-name"));
    EXPECT_EQ(fs::read_symlink(copy->path() + "/outside"), temp_.path());
}

TEST_F(CopiedVolume, ASurveyNoticesARewriteOfTheSameSize) {
    write("sub/file", "aaaa");
    const VolumeSurvey before = survey_volume(source_).value();
    ASSERT_TRUE(expose_later_writes(source_, before));
    EXPECT_EQ(survey_volume(source_).value().digest, before.digest);
    write("sub/file", "bbbb");
    EXPECT_NE(survey_volume(source_).value().digest, before.digest);
}

TEST_F(CopiedVolume, OnlyAbandonedCopiesAreDeleted) {
    fs::create_directories(parent_ + "/abandoned/volume");
    auto first = create();
    auto second = create();
    EXPECT_EQ(io::list_directory(parent_).value().size(), 2U);
    first.reset();
    second.reset();
    EXPECT_TRUE(fs::is_empty(parent_));
}

TEST_F(CopiedVolume, AnUnknownWriterIsReported) {
    if (::geteuid() != 0) {
        GTEST_SKIP() << "only root makes copies";
    }
    int writes = 0;
    const auto copy = make_consistent_copy(
        {.volume = source_,
         .parent = parent_,
         .max_pause = seconds(10),
         .check_can_continue = [&]() -> Result<void> {
             write("file", std::to_string(++writes));
             return {};
         }}
    );
    ASSERT_FALSE(copy);
    EXPECT_TRUE(copy.error().message.contains("outside")) << copy.error().message;
}

}  // namespace
}  // namespace nl::backup
