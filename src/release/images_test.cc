// Runs the scenarios in testdata/images.txt, which have these facts:
//
//   image NAME WORD...           nodes=COUNT, force-pull, given-latest, pulled=DIGEST
//   copy NODE WORD...            id=ID, digest=DIGEST, layers=TEXT, tagged=TIME
//   registered REFERENCE WORD... id=ID, nodes=LIST; it was submitted at time 100

#include "release/images.h"

#include "release/testing/scenario.h"

#include <fmt/format.h>

namespace nl::release {
namespace {

struct ImageScenario {
    ImageFacts facts{.registered_at = 100};
    /// Empty if a pull fails.
    std::string pulled_digest;
    std::string said;

    void add(const ScenarioLine& line) {
        if (line.keyword == "image") {
            facts.name = line.name;
            facts.node_count = std::stoul(line.text("nodes"));
            facts.has_force_pull = line.has("force-pull");
            facts.is_given_as_latest = line.has("given-latest");
            pulled_digest = line.text("pulled");
        } else if (line.keyword == "copy") {
            facts.copies.push_back(
                {.node = line.name,
                 .id = line.text("id"),
                 .digest = line.text("digest"),
                 .layers = {line.text(line.has("layers") ? "layers" : "id")},
                 .tagged_at = line.has("tagged") ? std::stoll(line.text("tagged")) : 1}
            );
        } else {
            ASSERT_EQ(line.keyword, "registered");
            facts.registered = {line.name, line.text("id"), line.list("nodes")};
        }
    }

    static std::string describe(const PinnedImage& image) {
        return fmt::format(
            "{}{}{}{}",
            image.reference,
            image.id.empty() ? "" : " with ID " + image.id,
            image.nodes.empty() ? "" : " on ",
            fmt::join(image.nodes, ",")
        );
    }

    std::string run() const {
        const Pull pull = plan_pull(facts);
        if (pull != Pull::Skipped && !pulled_digest.empty()) {
            return "pulled " + describe(pin_pulled_image(facts.name, {.digest = pulled_digest}));
        }
        if (pull == Pull::Required) {
            return "refused";
        }
        const ImagePlan plan = plan_image(facts);
        return (plan.image ? describe(*plan.image) : "no pin") +
               (plan.registry_probe ? " unless " + plan.registry_probe->node + " can pull it" : "");
    }
};

TEST(ReleaseImages, Scenarios) {
    run_scenarios<ImageScenario>("images.txt");
}

TEST(ReleaseImages, AVolumeIsDroppedOnlyIfAKnownImageLacksIt) {
    const ImageVolumes volumes{
        .declared = {{"db", {"/var/lib/postgresql"}}, {"cache", {"/data"}}},
        .unmounted = {"db:/var/lib/postgresql"}
    };
    EXPECT_EQ(
        plan_image_volumes({"db:/var/lib/postgresql/data", "cache:/data", "unknown:/a"}, volumes),
        (std::vector<std::string>{"cache:/data", "unknown:/a", "db:/var/lib/postgresql"})
    );
}

TEST(ImageVolumes, OnlyDataDirectoriesAreKeptUnasked) {
    for (const char* path :
         {"/var/lib/postgresql/data",
          "/var/lib/mysql/",
          "/data",
          "/data/db",
          "/app/data",
          "/pb_data"}) {
        EXPECT_TRUE(is_data_directory(path)) << path;
    }
    for (const char* path :
         {"/var/www/html", "/usr/share/nginx/html", "/app", "/tmp", "/var/log"}) {
        EXPECT_FALSE(is_data_directory(path)) << path;
    }
}

}  // namespace
}  // namespace nl::release
