#include "backup/repository_scrub.h"

#include "crypto/hash.h"
#include "io/testing/temp_dir.h"

#include <gtest/gtest.h>

namespace nl::backup {
namespace {

TEST(RepositoryScrub, TurnsKeepToTheLimitAndTogetherFindTheDamage) {
    const io::TempDir temp;
    const auto store = drivers::open_output_directory(temp.path(), {});
    const auto name_of = [](const std::string& content) {
        return "data/00/" + hex_encode(crypto::sha256(content));
    };
    for (const char letter : std::string_view("abcde")) {
        const std::string content(100, letter);
        ASSERT_TRUE(store->put("r/" + name_of(content), content));
    }
    const std::string original(100, 'c');
    ASSERT_TRUE(store->put("r/" + name_of(original), std::string(100, 'x')));

    api::RepositoryFindings found;
    for (const bool is_last : {false, false, true}) {
        const std::int64_t read_again = 100 * std::ssize(found.damaged_files);
        found = scrub_files(*store, "r/", found, 150).value();
        EXPECT_EQ(found.bytes_read - read_again, is_last ? 100 : 200);
        EXPECT_EQ(found.cursor.empty(), is_last);
    }
    EXPECT_EQ(found.damaged_files, std::vector{name_of(original)});

    ASSERT_TRUE(store->put("r/" + name_of(original), original));
    found = scrub_files(*store, "r/", found, 0).value();
    EXPECT_EQ(found.damage, "");
    EXPECT_EQ(found.bytes_read, 100);
}

TEST(RepositoryScrub, NeitherAnInterruptedBackupNorARepairedLossIsDamage) {
    EXPECT_EQ(describe_index_damage({.has_unlisted_packs = true}, {}), "");
    EXPECT_EQ(describe_index_damage({.has_errors = true}, {.has_broken_backups = true}), "");
    EXPECT_NE(describe_index_damage({.has_errors = true}, {}), "");
    EXPECT_NE(
        describe_index_damage(
            {.has_missing_packs = true, .has_errors = true}, {.has_broken_backups = true}
        ),
        ""
    );
}

}  // namespace
}  // namespace nl::backup
