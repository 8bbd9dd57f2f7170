#include "base/strings.h"

#include <gtest/gtest.h>

namespace nl::strings {
namespace {

using Parts = std::vector<std::string_view>;

TEST(Strings, TrimsEitherEnd) {
    EXPECT_EQ(trim(" \ta b\r\n"), "a b");
    EXPECT_EQ(trim_left("//a/", "/"), "a/");
    EXPECT_EQ(trim_right("//a/", "/"), "//a");
    EXPECT_EQ(trim_right("//", "/"), "");
    EXPECT_EQ(trim(" a", ""), " a");
}

TEST(Strings, SplitsAndReplaces) {
    EXPECT_EQ(split("", ","), Parts{""});
    EXPECT_EQ(split("a::b::", "::"), (Parts{"a", "b", ""}));
    EXPECT_EQ(split("a,b,c", ",", 2), (Parts{"a", "b,c"}));
    EXPECT_EQ(replace_all("aaa", "aa", "a"), "aa");
    EXPECT_EQ(replace_all("ab", "", "-"), "ab");
}

TEST(Strings, CleansPaths) {
    EXPECT_EQ(clean_path(""), ".");
    EXPECT_EQ(clean_path("/../a//./b/"), "/a/b");
    EXPECT_EQ(clean_path("a/../../b"), "../b");
}

TEST(Strings, KnowsCharactersOfUtf8) {
    std::string text;
    for (const std::uint32_t code : {0x61U, 0xE9U, 0x20ACU, 0x1F600U}) {
        append_utf8(text, code);
    }
    EXPECT_EQ(text, "aé€😀");
    EXPECT_EQ(character_start(text, 5), 3U);
    EXPECT_EQ(character_start(text, 6), 6U);
}

}  // namespace
}  // namespace nl::strings
