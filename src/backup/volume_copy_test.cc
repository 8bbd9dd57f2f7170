#include "backup/volume_copy.h"

#include "io/entropy.h"
#include "io/files.h"
#include "io/testing/temp_dir.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

namespace nl::backup {
namespace {

TEST(MoveTree, KeepsOwnersModesAndLinksAcrossFileSystems) {
    const io::TempDir temp;
    const std::string from = "/dev/shm/nomad-lite-" + io::random_uuid().str();
    const std::string to = temp.path() + "/moved";
    const uid_t owner = ::geteuid() == 0 ? 999 : ::geteuid();
    ASSERT_TRUE(io::make_directories(from + "/base", 0700));
    ASSERT_TRUE(io::write_file_atomic(from + "/base/table", "rows", 0640));
    std::filesystem::create_hard_link(from + "/base/table", from + "/same");
    std::filesystem::create_symlink("base", from + "/link");
    for (const char* name : {"", "/base", "/base/table", "/link"}) {
        ASSERT_EQ(::lchown((from + name).c_str(), owner, ::getegid()), 0);
    }

    ASSERT_TRUE(move_tree(from, to));

    EXPECT_FALSE(io::exists(from));
    struct stat info{};
    for (const char* name : {"", "/base", "/link", "/base/table"}) {
        ASSERT_EQ(::lstat((to + name).c_str(), &info), 0);
        EXPECT_EQ(info.st_uid, owner) << name;
    }
    EXPECT_EQ(info.st_mode & ALLPERMS, 0640U);
    EXPECT_EQ(info.st_nlink, 2U);
    EXPECT_EQ(io::read_file(to + "/link/table").value_or(""), "rows");
}

}  // namespace
}  // namespace nl::backup
