#include "agent/images/layer_files.h"
#include "agent/images/registry_uploads.h"
#include "api/images/manifest.h"
#include "io/files.h"
#include "io/testing/temp_dir.h"

#include <gtest/gtest.h>

namespace nl::agent {
namespace {

TEST(ImageUploads, ARepeatedChunkIsDiscarded) {
    const io::TempDir directory;
    RegistryUploads uploads(directory.path() + "/uploads");
    ASSERT_TRUE(uploads.begin("id").has_value());
    EXPECT_TRUE(uploads.append("id", "abc") && uploads.commit("id", 0));
    EXPECT_TRUE(uploads.append("id", "abc") && !uploads.commit("id", 0));
    EXPECT_TRUE(uploads.append("id", "def") && uploads.commit("id", 3));
    EXPECT_EQ(io::read_file(uploads.close("id")).value_or(""), "abcdef");
    EXPECT_FALSE(uploads.append("id", "late").has_value());
}

TEST(ImageUploads, AreLimitedInNumber) {
    const io::TempDir directory;
    RegistryUploads uploads(directory.path() + "/uploads");
    for (std::size_t i = 0; i < RegistryUploads::kUploadsMax; ++i) {
        ASSERT_TRUE(uploads.begin(std::to_string(i)).has_value());
    }
    EXPECT_FALSE(uploads.begin("more").has_value());
    uploads.end("0");
    EXPECT_TRUE(uploads.begin("more").has_value());
}

TEST(ImageUploads, BecomeLayersOnlyWithTheRightDigest) {
    const io::TempDir directory;
    const LayerFiles layers(directory.path());
    const std::string key = "default/" + api::digest_of("abc");
    ASSERT_TRUE(layers.append("short", 0, "ab").has_value());
    EXPECT_FALSE(layers.append("short", 5, "c").has_value());
    EXPECT_FALSE(layers.finish("short", key).has_value());
    EXPECT_TRUE(layers.list().empty());

    EXPECT_TRUE(layers.append("whole", 0, "abc") && layers.finish("whole", key));
    // Garbage collection must spare a layer that was used after its scan began.
    layers.remove(key, WallTime{});
    EXPECT_EQ(layers.use(key).value_or(0), 3);
}

}  // namespace
}  // namespace nl::agent
