#include "drivers/oci/new_volumes.h"

#include "io/files.h"

#include <gtest/gtest.h>

#include <filesystem>

namespace nl::drivers {
namespace {

TEST(NewVolumes, AnInterruptedCopyIsRepeatedAndNoSymlinkLeadsOutside) {
    namespace fs = std::filesystem;
    std::string base = testing::TempDir() + "new-volumes-XXXXXX";
    ASSERT_NE(::mkdtemp(base.data()), nullptr);
    const std::string volume = base + "/volume";
    const std::string task = base + "/task";
    fs::create_directories(volume);
    fs::create_directories(task + "/local/files/inner");
    ASSERT_TRUE(io::write_file_atomic(task + "/local/files/inner/a", "first"));
    fs::create_symlink(base, task + "/local/outside");
    fs::create_symlink(base, task + "/local/files/outside");
    const auto populate = [&](const std::string& source) {
        return populate_volume(volume, task, source, {}, [] { return Result<void>(); });
    };

    EXPECT_FALSE(populate("local/outside"));
    EXPECT_FALSE(populate(".."));
    EXPECT_FALSE(populate("local/files"));
    EXPECT_FALSE(fs::is_empty(volume));
    EXPECT_TRUE(volume_needs_files(volume));

    fs::remove(task + "/local/files/outside");
    EXPECT_TRUE(populate("local/files"));
    EXPECT_FALSE(volume_needs_files(volume));
    EXPECT_EQ(io::read_file(volume + "/inner/a").value_or(""), "first");
    fs::remove_all(base);
}

}  // namespace
}  // namespace nl::drivers
