#include "drivers/files/tree_copy.h"

#include "io/unique_fd.h"
#include "protocol/copy_stream.h"

#include <gtest/gtest.h>
#include <sys/mman.h>

#include <filesystem>
#include <set>

namespace nl::drivers {
namespace {

using Record = protocol::CopyRecord;

/// Receives streams that no sender of this program would write.
class TreeCopy : public ::testing::Test {
protected:
    void SetUp() override { std::filesystem::create_directories(root_ / "destination"); }
    void TearDown() override { std::filesystem::remove_all(root_); }

    Result<void> receive(const std::vector<Record>& records) {
        Bytes stream;
        for (const Record& record : records) {
            const Bytes body = encode(record);
            stream += Bytes{static_cast<char>(body.size()), 0, 0, 0} + body;
        }
        const io::UniqueFd file(::memfd_create("stream", 0));
        EXPECT_EQ(::pwrite(file.get(), stream.data(), stream.size(), 0), std::ssize(stream));
        return receive_tree(file.get(), {root_ / "destination", "copy", true});
    }

    std::set<std::string> paths() const {
        std::set<std::string> out;
        for (const auto& entry : std::filesystem::recursive_directory_iterator(root_)) {
            out.insert(entry.path().lexically_relative(root_));
        }
        return out;
    }

    static Record directory(const char* name) { return {Record::Kind::Directory, name, 0755}; }
    static Record file(const char* name) { return {Record::Kind::File, name, 04755}; }
    static Record link(const char* name, const char* target) {
        return {Record::Kind::Link, name, 0, 0, target};
    }

    const Record close_{Record::Kind::Close};
    const Record end_{Record::Kind::End};
    const std::filesystem::path root_{
        ::testing::TempDir() + fmt::format("tree-copy-{}", ::getpid())
    };
};

TEST_F(TreeCopy, RejectsNamesThatArePaths) {
    for (const char* name : {"../outside", "..", ".", "", "a/b", "/absolute"}) {
        EXPECT_FALSE(receive({directory(""), file(name), close_, close_, end_})) << name;
        EXPECT_FALSE(receive({directory(""), directory(name), close_, close_, end_})) << name;
    }
    EXPECT_EQ(paths(), (std::set<std::string>{"destination", "destination/copy"}));
}

TEST_F(TreeCopy, IgnoresTheSendersNameAndSetuidBit) {
    ASSERT_TRUE(receive({file("../outside"), close_, end_}));
    EXPECT_EQ(paths(), (std::set<std::string>{"destination", "destination/copy"}));
    EXPECT_EQ(
        std::filesystem::status(root_ / "destination/copy").permissions(),
        std::filesystem::perms{0755}
    );
}

TEST_F(TreeCopy, SkipsLinksThatLeaveThroughAnotherLink) {
    ASSERT_TRUE(receive(
        {directory(""),
         directory("a"),
         link("top", ".."),
         link("above", "../.."),
         close_,
         link("through", "a/top/.."),
         close_,
         end_}
    ));
    EXPECT_EQ(
        paths(),
        (std::set<std::string>{
            "destination", "destination/copy", "destination/copy/a", "destination/copy/a/top"
        })
    );
}

TEST_F(TreeCopy, DoesNotFollowAnExistingLink) {
    std::filesystem::create_directory(root_ / "destination/copy");
    std::filesystem::create_directory_symlink(root_, root_ / "destination/copy/out");
    EXPECT_FALSE(
        receive({directory(""), directory("out"), file("new"), close_, close_, close_, end_})
    );
    EXPECT_FALSE(std::filesystem::exists(root_ / "new"));
}

TEST_F(TreeCopy, ATruncatedStreamLeavesNoFile) {
    EXPECT_FALSE(receive({file(""), {Record::Kind::Data, "", 0, 0, "part"}}));
    EXPECT_EQ(paths(), std::set<std::string>{"destination"});
}

}  // namespace
}  // namespace nl::drivers
