#include "drivers/containerd/image_volumes.h"

#include "io/files.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace nl::drivers {
namespace {

TEST(ImageVolumes, LayersAreMergedAsTheContainerSeesThem) {
    namespace fs = std::filesystem;
    const fs::path base = fs::path(::testing::TempDir()) / fmt::format("layers-{}", ::getpid());
    const auto write = [&](const char* path, const char* text) {
        fs::create_directories((base / path).parent_path());
        std::ofstream(base / path) << text;
    };
    write("lower/srv/data/changed", "old");
    write("lower/srv/data/deleted", "old");
    write("lower/srv/data/deep/kept", "kept");
    write("upper/srv/data/changed", "new");
    // A whiteout needs privileges before Linux 5.8. A FIFO hides a file in the same way.
    ASSERT_EQ(::mkfifo((base / "upper/srv/data/deleted").c_str(), 0600), 0);
    ASSERT_EQ(::chmod((base / "upper/srv/data/changed").c_str(), 04750), 0);
    fs::create_symlink("/etc/passwd", base / "upper/srv/data/link");
    fs::create_symlink("/../srv/data", base / "lower/data");
    fs::create_directory(base / "volume");
    const std::vector<std::string> layers{base / "upper", base / "lower"};

    ASSERT_TRUE(copy_from_image(layers, "/missing/data", base / "volume"));
    EXPECT_TRUE(fs::is_empty(base / "volume"));
    // The second copy is that of a start after an interruption.
    for (int i = 0; i < 2; ++i) {
        ASSERT_TRUE(copy_from_image(layers, "/data", base / "volume"));
    }
    EXPECT_EQ(io::read_file(base / "volume/changed").value_or(""), "new");
    EXPECT_EQ(fs::status(base / "volume/changed").permissions(), fs::perms{0750});
    EXPECT_EQ(io::read_file(base / "volume/deep/kept").value_or(""), "kept");
    EXPECT_EQ(fs::read_symlink(base / "volume/link"), "/etc/passwd");
    EXPECT_FALSE(fs::exists(base / "volume/deleted"));
    fs::remove_all(base);
}

}  // namespace
}  // namespace nl::drivers
