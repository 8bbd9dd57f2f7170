#include "release/job_file_merge.h"

#include "base/rng.h"
#include "base/strings.h"
#include "release/protection.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>

namespace nl::release {
namespace {

/// Each setting is a choice of one part of the file; 0 leaves an optional part out.
using FileChoices = std::array<std::uint64_t, 6>;

std::string file_with(const FileChoices& choices) {
    const auto part = [&](std::size_t i, std::string_view text) {
        return choices.at(i) == 0 ? ""
                                  : strings::replace_all(text, "@", std::to_string(choices.at(i)));
    };
    return "job \"shop\" {\n  group \"web\" {\n    service {\n      publish {\n"
           "        hosts = [\"shop.test\"]\n" +
           part(0, "        basic_auth = [\"ann:@ # x\"]\n") +
           "      }\n    }\n    task \"web\" {\n      config {\n" +
           fmt::format("        image = \"web:{}\"\n", choices[1]) +
           part(2, "        args = [\n          \"@\",\n        ]\n") + "      }\n" +
           part(
               3, "      template {\n        destination = \"a@\"\n        env = true\n      }\n"
           ) +
           fmt::format(
               "      template {{\n        destination = \"b\"\n        data = <<-END\n          "
               "{}\n        END\n      }}\n",
               choices[4]
           ) +
           "    }\n  }\n" + part(5, "  group \"worker@\" {\n    count = 2\n  }\n") + "}\n";
}

MergedFile merged_from(
    const std::string& base, const std::string& edited, const std::string& generated
) {
    return merge_job_file(edited, generated, {.hashes = hash_job_file(base)}).value();
}

TEST(JobFileMerge, ChangesOfDifferentSettingsAllArrive) {
    for (std::uint64_t seed = 0; seed < 150; ++seed) {
        Rng rng(seed);
        FileChoices base{};
        for (std::uint64_t& choice : base) {
            choice = rng.below(3);
        }
        FileChoices ours = base;
        FileChoices theirs = base;
        FileChoices both = base;
        for (std::size_t i = 0; i < base.size(); ++i) {
            both[i] = rng.below(3);
            const std::uint64_t who = rng.below(3);
            ours[i] = who != 0 ? both[i] : base[i];
            theirs[i] = who != 1 ? both[i] : base[i];
        }
        const MergedFile merged = merged_from(file_with(base), file_with(ours), file_with(theirs));
        ASSERT_EQ(merged.text, file_with(both)) << "seed " << seed;
        ASSERT_TRUE(merged.conflicts.empty()) << "seed " << seed;
    }
}

TEST(JobFileMerge, AConflictShowsBothSidesAndKeepsTheUsers) {
    const std::string ours = file_with({0, 2, 0, 0, 0, 0});
    const MergedFile merged =
        merged_from(file_with({0, 1, 0, 0, 0, 0}), ours, file_with({0, 3, 0, 0, 0, 0}));
    EXPECT_EQ(merged.text, ours);
    EXPECT_EQ(
        merged.conflicts,
        (std::vector<std::string>{
            "  task \"web\": yours:   image = \"web:2\"",
            "  task \"web\": project: image = \"web:3\""
        })
    );
}

TEST(JobFileMerge, AnEditedBlockThatTheProjectRemovesIsAConflict) {
    const std::string base = file_with({0, 1, 0, 0, 0, 1});
    const std::string ours =
        strings::replace_all(base, "count = 2\n", "count = 2\n    shutdown_delay = \"1s\"\n");
    EXPECT_EQ(
        merged_from(base, ours, file_with({0, 1, 0, 0, 0, 0})).conflicts.back(),
        "  group \"worker1\": project: (deleted)"
    );
}

TEST(JobFileMerge, CommentsSpacingAndLineEndingsAreKept) {
    const auto as_edited = [](const std::string& text) {
        return strings::replace_all(
            "# Mine.\n" + strings::replace_all(text, "hosts = ", "hosts      = "), "\n", "\r\n"
        );
    };
    const std::string base = file_with({0, 1, 0, 0, 0, 0});
    const std::string theirs = file_with({0, 2, 0, 0, 0, 0});
    EXPECT_EQ(merged_from(base, as_edited(base), theirs).text, as_edited(theirs));
    EXPECT_FALSE(merge_job_file("job {", theirs, {}));
}

TEST(JobFileMerge, AKeptPasswordIsAnEditThatSurvives) {
    const std::string base = file_with({0, 1, 0, 0, 0, 0});
    const Protection protection{{"ann:$2y$05$abc"}, {"10.0.0.0/8"}};
    const std::string theirs = file_with({0, 2, 0, 0, 0, 0});
    const std::string merged = merged_from(base, with_protection(base, protection), theirs).text;
    EXPECT_EQ(merged, with_protection(theirs, protection));
    EXPECT_TRUE(merged.contains("\n        basic_auth = [\"ann:$2y$05$abc\"]\n        allow_ips"));
}

}  // namespace
}  // namespace nl::release
