#include "drivers/oci/file_volumes.h"

#include "io/files.h"

#include <gtest/gtest.h>

#include <filesystem>

namespace nl::drivers {
namespace {

TEST(FileVolumes, TheSourceIsFollowedUntilAContainerWrites) {
    namespace fs = std::filesystem;
    std::string base = ::testing::TempDir() + "file-volumes-XXXXXX";
    ASSERT_NE(::mkdtemp(base.data()), nullptr);
    const std::string volume = base + "/volume";
    const std::string task = base + "/task";
    fs::create_directories(volume);
    fs::create_directories(task + "/local");
    std::string path;
    const auto start_with = [&](const char* source) {
        EXPECT_TRUE(io::write_file_atomic(task + "/local/a", source));
        path = update_file_volume(volume, task, "local/a").value_or("");
        return io::read_file(path).value_or("error");
    };

    EXPECT_EQ(start_with("first"), "first");
    EXPECT_EQ(start_with("second"), "second");
    ASSERT_TRUE(io::write_file_atomic(path, "written"));
    EXPECT_EQ(start_with("second"), "written");
    EXPECT_FALSE(file_volume_ignores_source(volume, task, "local/a"));
    EXPECT_EQ(start_with("third"), "written");
    EXPECT_TRUE(file_volume_ignores_source(volume, task, "local/a"));
    // Once both agree, the source is followed again.
    EXPECT_EQ(start_with("written"), "written");
    EXPECT_EQ(start_with("fourth"), "fourth");

    const std::string mounted = path;
    fs::remove(mounted);
    fs::create_symlink(task + "/local/a", mounted);
    EXPECT_EQ(start_with("fifth"), "error");
    EXPECT_FALSE(is_file_source(task, "local"));
    EXPECT_FALSE(is_file_source(task, "../volume/original"));
    fs::remove_all(base);
}

}  // namespace
}  // namespace nl::drivers
