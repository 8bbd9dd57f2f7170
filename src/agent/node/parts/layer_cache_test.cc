#include "agent/node/parts/layer_cache.h"

#include "io/entropy.h"
#include "io/files.h"

#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <vector>

namespace nl::agent {
namespace {

class LayerCacheTest : public ::testing::Test {
protected:
    ~LayerCacheTest() override { std::filesystem::remove_all(directory_); }

    Result<std::string> get(LayerCache& cache) {
        const auto never_stop = [] { return std::optional<Error>(); };
        return cache
            .get("layer", alloc_, never_stop, [this](const std::string& file) -> Result<void> {
                ++downloads_;
                NL_TRY_VOID(io::write_file_atomic(file, "content"));
                return fails_ ? fail(ErrorCode::Unavailable, "the connection broke")
                              : Result<void>();
            });
    }

    const Uuid alloc_ = io::random_uuid();
    const std::string directory_ = ::testing::TempDir() + "layers-" + alloc_.str();
    std::atomic<int> downloads_{};
    bool fails_{};
};

TEST_F(LayerCacheTest, ConcurrentItemsShareOneDownloadButNotAFailedOne) {
    LayerCache cache({.directory = directory_, .running_allocs = [] { return std::set<Uuid>(); }});
    fails_ = true;
    EXPECT_FALSE(get(cache));
    EXPECT_FALSE(io::exists(directory_ + "/layer"));
    fails_ = false;
    {
        std::vector<std::jthread> items(8);
        for (std::jthread& item : items) {
            item = std::jthread([&] { EXPECT_TRUE(io::exists(get(cache).value_or(""))); });
        }
    }
    EXPECT_EQ(downloads_, 2);
}

TEST_F(LayerCacheTest, ALayerStaysWhileItsAllocationRunsAndThenExpires) {
    constexpr int kChecksInTwoRetentions = 120;
    std::atomic<int> checks{};
    std::atomic<bool> runs{true};
    LayerCache cache(
        {.directory = directory_,
         .running_allocs =
             [&] {
                 ++checks;
                 checks.notify_all();
                 return runs ? std::set{alloc_} : std::set<Uuid>();
             },
         .retention = milliseconds(60)}
    );
    const std::string file = get(cache).value_or("");
    const auto await_checks = [&] {
        const int wanted = checks + kChecksInTwoRetentions;
        for (int seen = checks; seen < wanted; seen = checks) {
            checks.wait(seen);
        }
    };
    await_checks();
    EXPECT_TRUE(io::exists(file));
    runs = false;
    await_checks();
    EXPECT_FALSE(io::exists(file));
}

}  // namespace
}  // namespace nl::agent
