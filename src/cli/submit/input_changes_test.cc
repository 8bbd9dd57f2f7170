#include "cli/submit/input_changes.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

namespace nl::cli {
namespace {

using InputList = std::vector<std::string>;

TEST(InputChanges, AnotherOrderChangesNothing) {
    const InputChanges changes = compare_inputs({"b", "a", "b"}, {"a", "b", "b"});
    EXPECT_TRUE(changes.is_empty());
    EXPECT_EQ(changes.inputs, (InputList{"b", "a", "b"}));
}

TEST(InputChanges, ANewInputTakesTheIndexOfARemovedOne) {
    EXPECT_EQ(compare_inputs({"a", "b", "c"}, {"d", "a", "c"}).inputs, (InputList{"a", "d", "c"}));
    EXPECT_EQ(compare_inputs({"a", "b", "c"}, {"b", "c"}).inputs, (InputList{"c", "b"}));
}

TEST(InputChanges, AMovedInputReturnsToTheIndexUnderWhichItRan) {
    const std::vector<std::int64_t> last_indexes{1, 2, -1};
    EXPECT_EQ(
        compare_inputs({"c", "b"}, {"b", "c", "d"}, last_indexes).inputs, (InputList{"d", "b", "c"})
    );
}

TEST(InputChanges, EveryInputIsAccountedFor) {
    for (unsigned seed = 0; seed < 500; ++seed) {
        std::mt19937 random(seed);
        const auto list = [&] {
            InputList out(1 + (random() % 8));
            std::ranges::generate(out, [&] { return std::to_string(random() % 5); });
            return out;
        };
        const InputList old = list();
        const InputList current = list();
        const InputChanges changes = compare_inputs(old, current);
        EXPECT_TRUE(std::ranges::is_permutation(changes.inputs, current)) << seed;
        InputList accounted;
        for (std::size_t index = 0; index < changes.inputs.size(); ++index) {
            if (const std::size_t origin = changes.origins[index].value_or(old.size());
                origin < old.size()) {
                accounted.push_back(old[origin]);
                EXPECT_EQ(old[origin], changes.inputs[index]) << seed;
                EXPECT_TRUE(origin == index || origin >= current.size()) << seed;
            }
        }
        for (const std::size_t index : changes.removed) {
            accounted.push_back(old[index]);
        }
        EXPECT_TRUE(std::ranges::is_permutation(accounted, old)) << seed;
    }
}

TEST(InputChanges, ColumnsAreFoundByTheirNames) {
    EXPECT_EQ(
        with_columns({"1,note,\"x,y\""}, {"N", "other", "s"}, {"s", "n"}), InputList{"\"x,y\",1"}
    );
    EXPECT_FALSE(with_columns({"1"}, {"n"}, {"s", "n"}).has_value());
}

}  // namespace
}  // namespace nl::cli
