#include "api/images/manifest.h"

#include "api/images/stored_images.h"

#include <gtest/gtest.h>

namespace nl::api {
namespace {

TEST(ImageNames, OnlyADigestNamesAnImage) {
    const std::string name = "images.nomad/shop/blog/web@" + digest_of("");
    EXPECT_EQ(parse_image_ref(name).value_or(ImageRef{}).str(), name);
    for (const char* start :
         {"images.nomad/web@", "images.nomad/a/web:1@", "images.nomad/a/../b@"}) {
        EXPECT_FALSE(parse_image_ref(start + digest_of("")).has_value()) << start;
    }
    EXPECT_FALSE(parse_image_ref("images.nomad/a/web@sha256:../../etc").has_value());
}

TEST(ImageNames, EveryNamespaceIsARepositoryThatDockerTakes) {
    EXPECT_EQ(namespace_to_repository("team--a"), "team--a");
    for (const char* ns : {"default", "Prod", "-a", "a-"}) {
        EXPECT_TRUE(is_image_name(namespace_to_repository(ns))) << ns;
        EXPECT_EQ(repository_to_namespace(namespace_to_repository(ns)), ns);
    }
}

TEST(StoredImages, AnIndexThatIsInUseKeepsItsImages) {
    const auto index = parse_manifest(fmt::format(
        R"({{"schemaVersion":2,"manifests":[
            {{"digest":"{}","size":1,"platform":{{"architecture":"arm64"}}}},
            {{"digest":"{}","size":1,"platform":{{"architecture":"unknown"}}}}]}})",
        digest_of("arm"),
        digest_of("record")
    ));
    ASSERT_TRUE(index.has_value());
    EXPECT_EQ(index->architectures, std::vector<std::string>{"arm64"});
    const std::vector<StoredImage> all{
        {.namespace_ = "a", .digest = digest_of("arm")},
        {.namespace_ = "b", .digest = digest_of("arm")},
        {.namespace_ = "a", .digest = digest_of("index"), .manifest = *index},
        {.namespace_ = "a", .digest = digest_of("young"), .pushed = WallTime{20}},
    };
    EXPECT_EQ(
        expired_images(all, {image_key("a", digest_of("index"))}, WallTime{10}),
        std::vector{&all[1]}
    );
    EXPECT_EQ(expired_images(all, {}, WallTime{10}).size(), 3U);
}

}  // namespace
}  // namespace nl::api
