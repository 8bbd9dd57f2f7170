#include "model/runs/item_row.h"

#include "base/rng.h"
#include "model/runs/item_template.h"

#include <gtest/gtest.h>

#include <array>

namespace nl::model {
namespace {

using RowValues = std::vector<std::string>;

TEST(ItemRow, AnyValuesSurviveTheirInput) {
    constexpr std::array kPieces{",", "\"", "\n", " ", "a", "{1}", ""};
    Rng rng(1);
    for (int round = 0; round < 1000; ++round) {
        RowValues values(1 + rng.below(3));
        for (std::string& value : values) {
            for (int i = 0; i < 3; ++i) {
                value += kPieces.at(rng.below(kPieces.size()));
            }
        }
        EXPECT_EQ(split_row(join_row(values), values.size()), values);
    }
    EXPECT_EQ(split_row("a", 2), (RowValues{"a", ""}));
    EXPECT_TRUE(split_row("a", 0).empty());
}

TEST(ItemRow, OnlyColumnsAreReplacedAndOnlyOnce) {
    const RowValues columns{"sample", "file name"};
    const std::string input = join_row(RowValues{"{2}$", "d/a,b.csv"});
    EXPECT_EQ(
        with_input_values("{sample}{2}|{file name/.}|{2/}", input, columns),
        "{2}$d/a,b.csv|a,b|a,b.csv"
    );
    for (const char* text :
         {"${sample}", "${1}", "{3}", "{0}", "{01}", "{other}", "{sample", "{a,b}"}) {
        EXPECT_EQ(with_input_values(text, input, columns), text);
    }
    EXPECT_EQ(with_input_values("{1} {}", "a", {}), "{1} a");
}

TEST(ItemRow, AColumnInAFileNameWinsOverTheFactsOfTheItem) {
    const RowValues columns{"job", "node"};
    const std::string name = input_template("{node}/{job.}-{item}-${job}", columns);
    EXPECT_EQ(
        expand_template(name, {.input = "a.csv,b", .node = "n", .columns = 2}), "b/a-{item}-${job}"
    );
}

}  // namespace
}  // namespace nl::model
