#include "model/runs/stored_inputs.h"

#include "base/rng.h"
#include "model/runs/item_sequence.h"

#include <gtest/gtest.h>

namespace nl::model {
namespace {

TEST(StoredInputs, AnyListIsReadBackInAnyOrder) {
    Rng rng(1);
    for (int round = 0; round < 200; ++round) {
        Value::List list(rng.next() % 200);
        for (Value& input : list) {
            // With few letters, the shared start and end often overlap.
            std::string text(rng.next() % 6, 'a');
            for (char& letter : text) {
                letter = rng.next() % 3 == 0 ? 'b' : 'a';
            }
            input = text;
        }
        const StoredInputs stored = pack_inputs(list);
        ASSERT_TRUE(check_stored_inputs(stored));
        const Inputs inputs(stored);
        for (std::size_t read = 0; read < list.size(); ++read) {
            const std::size_t index = rng.next() % list.size();
            ASSERT_TRUE(inputs.at(index) == list[index]);
        }
        EXPECT_TRUE(inputs.at(list.size()).is_null());
        EXPECT_EQ(stored_inputs_count(each_of(stored)), std::ssize(list));
    }
}

TEST(StoredInputs, DamagedOrExpandingChunksAreRefused) {
    const StoredInputs whole = pack_inputs(Value::List(100, Value("input")));
    StoredInputs cut = whole;
    cut.chunks[1].bytes.pop_back();
    EXPECT_FALSE(check_stored_inputs(cut));
    StoredInputs miscounted = whole;
    ++miscounted.count;
    EXPECT_FALSE(check_stored_inputs(miscounted));

    StoredInputs large = pack_inputs(Value::List(32, Value(std::string(30'000, 'x'))));
    large.chunks.resize(200, large.chunks.front());
    large.count *= 200;
    EXPECT_TRUE(check_stored_inputs(large).error().message.contains("128 MiB"));
}

TEST(ItemSequence, AnItemsIdNamesItsAllocation) {
    Rng rng(1);
    const Uuid plain = Uuid::random(rng);
    const Uuid alloc = sequence_alloc_id(plain);
    EXPECT_TRUE(is_sequence_alloc(alloc) && !is_sequence_alloc(plain));
    EXPECT_FALSE(sequence_place(alloc) || sequence_place(plain));
    for (std::uint32_t position = 0; position < kSequenceItemsMax; ++position) {
        const SequencePlace place =
            sequence_place(item_id({alloc, position})).value_or(SequencePlace{});
        ASSERT_TRUE(place.alloc == alloc && place.position == position);
    }
}

}  // namespace
}  // namespace nl::model
