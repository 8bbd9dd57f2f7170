#include "drivers/files/blob_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <thread>

namespace nl::drivers {
namespace {

class BlobStoreTest : public ::testing::Test {
protected:
    BlobStoreTest() {
        char name[] = "/tmp/nl-blobs-XXXXXX";
        dir_ = ::mkdtemp(name);
    }
    ~BlobStoreTest() override { std::filesystem::remove_all(dir_); }

    std::unique_ptr<FileBlobStore> open() const { return *FileBlobStore::open(dir_); }
    std::string file() const { return dir_ + "/state.log"; }
    std::string content() const {
        std::ifstream in(file(), std::ios::binary);
        return {std::istreambuf_iterator<char>(in), {}};
    }
    void overwrite(const std::string& text) const {
        std::ofstream(file(), std::ios::binary | std::ios::trunc) << text;
    }
    /// "key=value ..." and the damaged keys.
    std::string loaded() const {
        const auto all = open()->load();
        std::string out;
        for (const auto& record : all->records) {
            out += record.key + "=" + record.data + " ";
        }
        for (const std::string& key : all->damaged) {
            out += "!" + key + " ";
        }
        return out;
    }
    std::string dir_;
};

constexpr auto kProcess = env::Durability::Process;

// The node's loop and the thread for host volumes write to the same store.
TEST_F(BlobStoreTest, ConcurrentWritersLoseNothingInACompaction) {
    constexpr std::size_t kKeys = 1000;
    {
        auto store = open();
        ASSERT_TRUE(store->load());
        const auto write = [&](const std::string& prefix) {
            for (std::size_t i = 0; i < kKeys; ++i) {
                const std::string key = prefix + std::to_string(i);
                ASSERT_TRUE(store->put(key, key, kProcess));
                ASSERT_TRUE(store->put(prefix, std::string(4096, 'x'), kProcess));
                ASSERT_TRUE(store->erase(prefix));
            }
        };
        const std::jthread volumes(write, "volume/");
        write("task/");
    }
    EXPECT_LT(content().size(), 2 * kKeys * 4096) << "the file was never compacted";
    const auto all = open()->load();
    EXPECT_EQ(all->damaged.size(), 0U);
    EXPECT_EQ(all->records.size(), 2 * kKeys);
    for (const auto& record : all->records) {
        ASSERT_EQ(record.data, record.key);
    }
}

TEST_F(BlobStoreTest, TheNewestOfEachKeyIsThereAgain) {
    {
        auto store = open();
        ASSERT_TRUE(store->load()->records.empty());
        ASSERT_TRUE(store->put("task/1/a", "old", kProcess));
        ASSERT_TRUE(store->put("task/2/b", "two", env::Durability::Power));
        ASSERT_TRUE(store->put("task/1/a", "new", kProcess));
        ASSERT_TRUE(store->put("gone", "x", kProcess));
        ASSERT_TRUE(store->erase("gone"));
        ASSERT_TRUE(store->erase("never"));
    }
    EXPECT_EQ(loaded(), "task/1/a=new task/2/b=two ");
}

TEST_F(BlobStoreTest, DamageCostsOneKey) {
    {
        auto store = open();
        ASSERT_TRUE(store->put("a", "first-value", kProcess));
        ASSERT_TRUE(store->put("b", "second-value", kProcess));
        ASSERT_TRUE(store->put("c", "third-value", kProcess));
    }
    const std::string whole = content();
    std::string broken = whole;
    broken[broken.find("second")] ^= 1;
    overwrite(broken);
    EXPECT_EQ(loaded(), "a=first-value c=third-value !b ");
    // A head that cannot be read: what follows is found again.
    broken = whole;
    broken[whole.find("second") - 5] ^= 1;
    overwrite(broken);
    EXPECT_THAT(loaded(), ::testing::StartsWith("a=first-value c=third-value !(unreadable"));
    // Cut off anywhere: all before it is there.
    for (std::size_t cut = whole.find("third"); cut < whole.size(); ++cut) {
        overwrite(whole.substr(0, cut));
        EXPECT_THAT(loaded(), ::testing::StartsWith("a=first-value b=second-value "));
    }
    // And it goes on from there.
    {
        auto store = open();
        ASSERT_TRUE(store->load().has_value());
        ASSERT_TRUE(store->put("c", "again", kProcess));
    }
    EXPECT_THAT(loaded(), ::testing::StartsWith("a=first-value b=second-value c=again "));
}

TEST_F(BlobStoreTest, IsWrittenAnewWhenMostOfItIsOld) {
    {
        auto store = open();
        ASSERT_TRUE(store->put("kept", "k", kProcess));
        for (int i = 0; i < 5000; ++i) {
            ASSERT_TRUE(store->put("busy", std::string(1000, 'a') + std::to_string(i), kProcess));
        }
    }
    EXPECT_LT(std::filesystem::file_size(file()), 1'100'000U);
    EXPECT_EQ(loaded(), "busy=" + std::string(1000, 'a') + "4999 kept=k ");
}

}  // namespace
}  // namespace nl::drivers
