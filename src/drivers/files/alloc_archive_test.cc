// What a node sends to the one that goes on with an allocation's data, and what it refuses to
// unpack (security.md, case 37).

#include "drivers/files/alloc_archive.h"

#include "drivers/files/disk_tar.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

namespace nl::drivers {
namespace {

namespace fs = std::filesystem;

class Folder {
public:
    Folder() {
        char name[] = "/tmp/nl-archive-XXXXXX";
        path = ::mkdtemp(name);
    }
    ~Folder() { fs::remove_all(path); }
    void write(const std::string& name, const std::string& text) const {
        fs::create_directories(fs::path(path + "/" + name).parent_path());
        std::ofstream(path + "/" + name) << text;
    }
    std::string read(const std::string& name) const {
        std::ifstream in(path + "/" + name);
        return {std::istreambuf_iterator<char>(in), {}};
    }
    std::string path;
};

struct TarEntry {
    std::string name;
    char type{'0'};
    std::string link{};
    std::string content{};
};

/// A ustar archive by hand, for names that no tool would write.
std::string tar(const std::vector<TarEntry>& entries) {
    std::string out;
    for (const TarEntry& entry : entries) {
        char head[512] = {};
        const auto put = [&](std::size_t at, const std::string& text) {
            std::memcpy(head + at, text.data(), text.size());
        };
        char number[13];
        put(0, entry.name);
        put(100, "0000644");
        put(108, "0000000");
        put(116, "0000000");
        std::snprintf(number, sizeof number, "%011zo", entry.content.size());
        put(124, number);
        put(136, "00000000000");
        put(148, "        ");
        head[156] = entry.type;
        put(157, entry.link);
        put(257,
            std::string(
                "ustar\0"
                "00",
                8
            ));
        unsigned sum = 0;
        for (const char c : head) {
            sum += static_cast<unsigned char>(c);
        }
        std::snprintf(number, sizeof number, "%06o", sum);
        put(148, std::string(number, 7));
        out.append(head, sizeof head);
        out += entry.content;
        out.resize((out.size() + 511) / 512 * 512, '\0');
    }
    return out + std::string(1024, '\0');
}

TEST(AllocArchive, KeepsTheFilesOfARenamedTaskUntilItReturns) {
    const Folder first;
    const Folder renamed;
    const Folder rescheduled;
    const Folder reverted;
    first.write("alloc/data/shared", "s");
    first.write("app/local/file", "f");
    EXPECT_EQ(move_alloc_data(first.path, renamed.path, {"web"}).value_or("?"), "\"web\"");
    renamed.write("web/local/file", "other");
    EXPECT_EQ(move_alloc_data(renamed.path, rescheduled.path, {"web"}).value_or("?"), "");
    EXPECT_EQ(move_alloc_data(rescheduled.path, reverted.path, {"app"}).value_or("?"), "");
    EXPECT_EQ(reverted.read("app/local/file"), "f");
    EXPECT_EQ(reverted.read(".former-tasks/web/local/file"), "other");
    EXPECT_EQ(reverted.read("alloc/data/shared"), "s");
}

TEST(AllocArchive, CarriesDataAndLocalAndNothingElse) {
    const Folder from;
    from.write("alloc/data/shared", "s");
    from.write("alloc/logs/t.stdout.0", "log");
    from.write("t/local/deep/file", "f");
    from.write("t/secrets/token", "hush");
    ASSERT_EQ(::symlink("file", (from.path + "/t/local/deep/link").c_str()), 0);
    // As tasks see their directories; where it leads is nobody's business here.
    ASSERT_EQ(::symlink("/alloc/data/shared", (from.path + "/t/local/out").c_str()), 0);
    ASSERT_EQ(::mkfifo((from.path + "/t/local/pipe").c_str(), 0600), 0);
    ASSERT_EQ(::chmod((from.path + "/t/local/deep/file").c_str(), 0750), 0);
    const Folder to;
    {
        std::ofstream out(to.path + "/a.tar", std::ios::binary);
        const auto written = write_disk_tar(from.path, [&](const Bytes& piece) {
            out << piece;
            return true;
        });
        ASSERT_TRUE(written.has_value()) << written.error().message;
    }
    const auto unpacked = unpack_alloc_archive(to.path + "/a.tar", to.path, {"t"}, 1 << 20);
    ASSERT_TRUE(unpacked.has_value()) << unpacked.error().message;
    EXPECT_EQ(to.read("alloc/data/shared"), "s");
    EXPECT_EQ(to.read("t/local/deep/link"), "f");
    EXPECT_EQ(fs::read_symlink(to.path + "/t/local/out"), "/alloc/data/shared");
    struct stat what{};
    ASSERT_EQ(::stat((to.path + "/t/local/deep/file").c_str(), &what), 0);
    EXPECT_EQ(what.st_mode & 07777U, 0750U);
    EXPECT_FALSE(fs::exists(to.path + "/t/local/pipe"));
    EXPECT_FALSE(fs::exists(to.path + "/t/secrets"));
    EXPECT_FALSE(fs::exists(to.path + "/alloc/logs"));
}

TEST(AllocArchive, KeepsOwnersModesAttributesAndHardLinks) {
    const Folder from;
    from.write("alloc/data/group/file", std::string(600'000, 'x'));
    from.write("t/local/tmp/program", "x");
    const auto at = [](const Folder& folder, const char* name) { return folder.path + "/" + name; };
    fs::create_hard_link(at(from, "alloc/data/group/file"), at(from, "alloc/data/twin"));
    fs::create_hard_link(at(from, "alloc/data/group/file"), at(from, "t/local/twin"));
    const uid_t owner = geteuid() == 0 ? 999 : geteuid();
    ASSERT_EQ(::chown(at(from, "alloc/data").c_str(), owner, static_cast<gid_t>(-1)), 0);
    ASSERT_EQ(::chmod(at(from, "alloc/data").c_str(), 0700), 0);
    ASSERT_EQ(::chmod(at(from, "alloc/data/group").c_str(), 02750), 0);
    ASSERT_EQ(::chmod(at(from, "t/local/tmp").c_str(), 01777), 0);
    ASSERT_EQ(::chmod(at(from, "t/local/tmp/program").c_str(), 04755), 0);
    const int labeled = ::setxattr(at(from, "alloc/data/twin").c_str(), "user.kind", "a\0b", 3, 0);
    const Folder to;
    {
        std::ofstream out(at(to, "a.tar"), std::ios::binary);
        const auto written = write_disk_tar(from.path, [&](const Bytes& piece) {
            out << piece;
            return true;
        });
        ASSERT_TRUE(written.has_value());
    }
    // Three copies of the file would exceed the limit.
    const auto unpacked = unpack_alloc_archive(at(to, "a.tar"), to.path, {"t"}, 1 << 20);
    ASSERT_TRUE(unpacked.has_value()) << unpacked.error().message;
    const auto stat_of = [&](const char* name) {
        struct stat what{};
        EXPECT_EQ(::stat(at(to, name).c_str(), &what), 0) << name;
        return what;
    };
    EXPECT_EQ(stat_of("alloc/data").st_uid, owner);
    EXPECT_EQ(stat_of("alloc/data").st_mode & 07777U, 0700U);
    EXPECT_EQ(stat_of("alloc/data/group").st_mode & 07777U, 02750U);
    EXPECT_EQ(stat_of("t/local/tmp").st_mode & 07777U, 01777U);
    EXPECT_EQ(stat_of("t/local/tmp/program").st_mode & 07777U, 0755U) << "not setuid root";
    EXPECT_EQ(stat_of("t/local/twin").st_nlink, 3U);
    // Some file systems have no extended attributes.
    EXPECT_EQ(::getxattr(at(to, "t/local/twin").c_str(), "user.kind", nullptr, 0), labeled == 0 ? 3 : -1);
}

TEST(AllocArchive, AFailureLeavesNoFilesBehind) {
    const Folder to;
    to.write("outside/secret", "s");
    std::ofstream(to.path + "/a.tar", std::ios::binary) << tar(
        {{.name = "t/local/first", .content = "x"},
         {.name = "t/local/out", .type = '2', .link = to.path + "/outside"},
         {.name = "t/local/hard", .type = '1', .link = "t/local/out/secret"}}
    );
    EXPECT_FALSE(unpack_alloc_archive(to.path + "/a.tar", to.path, {"t"}, 1 << 20).has_value());
    EXPECT_FALSE(fs::exists(to.path + "/t"));
    EXPECT_EQ(fs::hard_link_count(to.path + "/outside/secret"), 1U);
}

TEST(AllocArchive, HolesInFilesStayHoles) {
    constexpr std::uintmax_t kSize = 1U << 30;
    const Folder from;
    from.write("t/local/start", "begin");
    from.write("t/local/empty", "");
    from.write("t/local/end", "");
    fs::resize_file(from.path + "/t/local/start", kSize);
    fs::resize_file(from.path + "/t/local/empty", kSize);
    fs::resize_file(from.path + "/t/local/end", kSize);
    std::ofstream(from.path + "/t/local/end", std::ios::app) << "tail";
    const Folder to;
    std::ofstream out(to.path + "/a.tar", std::ios::binary);
    std::size_t sent = 0;
    ASSERT_TRUE(write_disk_tar(from.path, [&](const Bytes& piece) {
                    out << piece;
                    sent += piece.size();
                    return true;
                }).has_value());
    out.close();
    EXPECT_LT(sent, 1U << 20);
    // No more than its data counts, and is on the disk.
    const auto unpacked = unpack_alloc_archive(to.path + "/a.tar", to.path, {"t"}, 1 << 20);
    ASSERT_TRUE(unpacked.has_value()) << unpacked.error().message;
    for (const char* name : {"start", "empty", "end"}) {
        struct stat what{};
        ASSERT_EQ(::stat((to.path + "/t/local/" + name).c_str(), &what), 0);
        EXPECT_EQ(
            fs::file_size(from.path + "/t/local/" + name),
            fs::file_size(to.path + "/t/local/" + name)
        );
        EXPECT_LT(what.st_blocks, 2048);
    }
    std::ifstream in(to.path + "/t/local/end", std::ios::binary);
    in.seekg(kSize);
    EXPECT_EQ(std::string(std::istreambuf_iterator<char>(in), {}), "tail");
    std::string begin(6, 'x');
    std::ifstream(to.path + "/t/local/start", std::ios::binary).read(begin.data(), 6);
    EXPECT_EQ(begin, std::string("begin\0", 6));
}

TEST(AllocArchive, ATreeThatIsTooDeepFailsInsteadOfLosingFiles) {
    const Folder from;
    std::string name = "alloc/data/";
    for (int i = 0; i < 130; ++i) {
        name += "d/";
    }
    from.write(name + "file", "data");
    const auto packed = write_disk_tar(from.path, [](const Bytes&) { return true; });
    ASSERT_FALSE(packed);
    EXPECT_EQ(packed.error().code, ErrorCode::TooLarge);
}

TEST(AllocArchive, EndsWhenNobodyTakesIt) {
    const Folder from;
    from.write("t/local/file", std::string(1 << 20, 'x'));
    const auto written = write_disk_tar(from.path, [](const Bytes&) { return false; });
    ASSERT_FALSE(written.has_value());
    EXPECT_EQ(written.error().code, ErrorCode::Cancelled);
    EXPECT_EQ(
        write_disk_tar(from.path + "/none", [](const Bytes&) { return true; }).error().code,
        ErrorCode::NotFound
    );
}

TEST(AllocArchive, AHostileOneWritesNothingOutside) {
    const std::vector<std::vector<TarEntry>> kBad{
        {{.name = "t/local/../../../evil", .content = "x"}},
        {{.name = "/tmp/nl-archive-evil", .content = "x"}},
        {{.name = "t/local/out", .type = '2', .link = "/tmp"},
         {.name = "t/local/out/nl-archive-evil", .content = "x"}},
        {{.name = "t/local/up", .type = '2', .link = ".."},
         {.name = "t/local/up/secrets", .content = "x"}},
        {{.name = "t/local/hard", .type = '1', .link = "../../../../etc/passwd"}},
        {{.name = "t/local/device", .type = '3'}},
        {{.name = "t/local/big", .content = std::string(2 << 20, 'x')}}
    };
    for (const auto& entries : kBad) {
        const Folder to;
        std::ofstream(to.path + "/a.tar", std::ios::binary) << tar(entries);
        EXPECT_FALSE(unpack_alloc_archive(to.path + "/a.tar", to.path, {"t"}, 1 << 20).has_value())
            << entries.front().name;
        EXPECT_FALSE(fs::exists("/tmp/nl-archive-evil"));
        EXPECT_FALSE(fs::exists(to.path + "/../evil"));
    }
    // Places that no allocation hands on are passed by.
    const Folder to;
    std::ofstream(to.path + "/a.tar", std::ios::binary) << tar(
        {{.name = "t/secrets/token", .content = "x"}, {.name = "other/local/f", .content = "x"}}
    );
    EXPECT_TRUE(unpack_alloc_archive(to.path + "/a.tar", to.path, {"t"}, 1 << 20).has_value());
    EXPECT_FALSE(fs::exists(to.path + "/t/secrets"));
    EXPECT_FALSE(fs::exists(to.path + "/other"));
}

}  // namespace
}  // namespace nl::drivers
