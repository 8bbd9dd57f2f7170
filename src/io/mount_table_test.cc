#include "io/mount_table.h"

#include "io/testing/temp_dir.h"

#include <gtest/gtest.h>

#include <filesystem>

namespace nl::io {
namespace {

TEST(MountTable, LinksAreResolvedOnlyAsFarAsAFileServer) {
    namespace fs = std::filesystem;
    const TempDir dir;
    const std::string root = fs::canonical(dir.path());
    fs::create_directory(root + "/nfs");
    fs::create_symlink("../local", root + "/nfs/back");
    fs::create_symlink("nfs", root + "/first");
    fs::create_symlink(root + "/first", root + "/second");
    fs::create_symlink("loop", root + "/loop");
    const std::vector<MountEntry> table{{.point = root + "/nfs", .type = "nfs4"}};

    EXPECT_EQ(resolve_local_links(table, root + "/second/back/a"), root + "/nfs/back/a");
    EXPECT_EQ(resolve_local_links({}, root + "/second/back/a"), root + "/local/a");
    EXPECT_EQ(resolve_local_links(table, root + "/loop"), root + "/loop");
}

}  // namespace
}  // namespace nl::io
