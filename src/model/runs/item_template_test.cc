#include "model/runs/item_template.h"

#include "base/rng.h"

#include <gtest/gtest.h>

namespace nl::model {
namespace {

constexpr ItemFacts kSomeItem{
    .input = "a/{job}.csv", .node = "gpu1", .job_number = 12, .item_number = 15
};

TEST(ItemTemplate, ReplacesEachPlaceholderOnce) {
    EXPECT_EQ(expand_template("{}|{.}|{/}|{/.}", kSomeItem), "a/{job}.csv|a/{job}|{job}.csv|{job}");
    EXPECT_EQ(expand_template("{job}_{item:4}.{node}{restarts}", kSomeItem), "12_0015.gpu1");
    EXPECT_EQ(expand_template("{:3} {restarts}", {.input = "7", .restarts = 2}), "007 2");
}

TEST(ItemTemplate, KeepsWhatIsNoPlaceholder) {
    for (const char* text : {"{", "}", "{1}", "{job", "{job:}", "{job:-1}", "{job:999}"}) {
        EXPECT_EQ(expand_template(text, kSomeItem), text);
    }
    EXPECT_EQ(expand_template(input_template("{job}{{/.}}"), {.input = "a/b.c"}), "{job}{b}");
}

TEST(ItemTemplate, LiteralTextSurvives) {
    constexpr std::array kParts{"{", "}", "job", ":3", ".", "/", "{}"};
    Rng rng(1);
    for (int round = 0; round < 1000; ++round) {
        std::string text;
        for (int i = 0; i < 8; ++i) {
            text += kParts.at(rng.below(kParts.size()));
        }
        EXPECT_EQ(expand_template(literal_template(text), kSomeItem), text);
    }
}

}  // namespace
}  // namespace nl::model
