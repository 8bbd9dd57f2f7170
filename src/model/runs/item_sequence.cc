#include "model/runs/item_sequence.h"

#include <algorithm>
#include <array>
#include <span>

namespace nl::model {
namespace {

/// The last two bytes follow the mark. They are 0 in the allocation, and count its items from 1.
constexpr std::size_t kSequenceMarkAt = 9;
constexpr std::array<std::uint8_t, 5> kSequenceMark{0xe1, 0x5e, 0x91, 0x7e, 0x45};

std::optional<std::uint32_t> number_in_sequence(const Uuid& id) {
    const auto mark = std::span(id.bytes).subspan(kSequenceMarkAt, kSequenceMark.size());
    if (!std::ranges::equal(mark, kSequenceMark)) {
        return std::nullopt;
    }
    return std::uint32_t{id.bytes[14]} << 8U | id.bytes[15];
}

/// The number also goes into the first bytes, because people and scripts shorten IDs.
Uuid toggle_number(Uuid id, std::uint32_t number) {
    for (const std::size_t at : {0U, 14U}) {
        id.bytes.at(at) ^= static_cast<std::uint8_t>(number >> 8U);
        id.bytes.at(at + 1) ^= static_cast<std::uint8_t>(number);
    }
    return id;
}

}  // namespace

Uuid sequence_alloc_id(Uuid random) {
    const auto end = std::ranges::copy(kSequenceMark, random.bytes.begin() + kSequenceMarkAt).out;
    std::fill(end, random.bytes.end(), 0);
    return random;
}

bool is_sequence_alloc(const Uuid& id) {
    return number_in_sequence(id) == 0;
}

Uuid item_id(const SequencePlace& place) {
    return toggle_number(place.alloc, place.position + 1);
}

std::optional<SequencePlace> sequence_place(const Uuid& item) {
    const std::uint32_t number = number_in_sequence(item).value_or(0);
    if (number == 0) {
        return std::nullopt;
    }
    return SequencePlace{toggle_number(item, number), number - 1};
}

}  // namespace nl::model
