#include "model/runs/stored_inputs.h"

#include "model/runs/stable_hash.h"

#include <algorithm>
#include <ranges>
#include <span>
#include <utility>

namespace nl::model {
namespace {

constexpr std::size_t kChunkInputs = 32;
/// The chunks must fit into one entry of the Raft log, together with the job and its environment.
constexpr std::size_t kPackedInputsMib = 14;
/// The items' records repeat their inputs without packing them.
constexpr std::size_t kUnpackedInputsMib = 128;

template <class Range>
std::size_t shared_length(const Range& one, const Range& other) {
    return static_cast<std::size_t>(std::ranges::mismatch(one, other).in1 - one.begin());
}

/// A damaged chunk yields too few inputs.
void unpack_chunk(BytesView chunk, Value::List& out) {
    out.clear();
    for (codec::Reader in(chunk); !in.done() && out.size() <= kChunkInputs;) {
        const std::string_view last = out.empty() ? std::string_view() : *out.back().as_string();
        const std::uint64_t start = in.varint();
        const std::uint64_t end = in.varint();
        const BytesView middle = in.sized();
        if (in.failed() || start > last.size() || end > last.size() - start) {
            out.clear();
            return;
        }
        std::string input(last.substr(0, start));
        out.emplace_back(std::move(input.append(middle).append(last.substr(last.size() - end))));
    }
}

const Value* member_of_each(const Value& each, std::string_view name) {
    const ValueMap* members = each.as_map();
    return members != nullptr && members->contains(name) ? &members->find(name)->second : nullptr;
}

}  // namespace

StoredInputs pack_inputs(const Value::List& inputs) {
    StoredInputs out{.count = std::ssize(inputs)};
    for (const auto chunk : std::span(inputs) | std::views::chunk(kChunkInputs)) {
        codec::Writer writer(out.chunks.emplace_back().bytes);
        std::string_view last;
        for (const Value& value : chunk) {
            const std::string_view input = *value.as_string();
            const std::size_t start = shared_length(input, last);
            const std::size_t end = shared_length(
                input.substr(start) | std::views::reverse, last.substr(start) | std::views::reverse
            );
            writer.varint(start);
            writer.varint(end);
            writer.sized(input.substr(start, input.size() - start - end));
            last = input;
        }
    }
    return out;
}

Result<void> check_stored_inputs(const StoredInputs& inputs) {
    std::size_t count = 0;
    std::size_t packed = 0;
    std::size_t unpacked = 0;
    Value::List chunk;
    for (const Blob& blob : inputs.chunks) {
        unpack_chunk(blob.bytes, chunk);
        if (count % kChunkInputs != 0 || chunk.empty() || chunk.size() > kChunkInputs) {
            return fail(ErrorCode::InvalidArgument, "a chunk of the inputs is damaged");
        }
        count += chunk.size();
        packed += blob.bytes.size();
        for (const Value& input : chunk) {
            unpacked += input.as_string()->size();
        }
        if (count > kStoredInputsMax || packed > kPackedInputsMib << 20 ||
            unpacked > kUnpackedInputsMib << 20) {
            return fail(
                ErrorCode::InvalidArgument,
                "only {} of the {} inputs fit into one array, which takes {} inputs of {} MiB, of "
                "which {} MiB may differ from the input before: submit them in parts",
                count - chunk.size(),
                inputs.count,
                kStoredInputsMax,
                kUnpackedInputsMib,
                kPackedInputsMib
            );
        }
    }
    if (std::cmp_not_equal(count, inputs.count)) {
        return fail(
            ErrorCode::InvalidArgument, "the chunks have {} of {} inputs", count, inputs.count
        );
    }
    return {};
}

Value each_of(const StoredInputs& inputs) {
    std::uint64_t hash = kStableHashStart;
    for (const Blob& chunk : inputs.chunks) {
        hash = stable_hash(chunk.bytes, hash);
    }
    return ValueMap{{"Count", inputs.count}, {"Stored", fmt::format("{:016x}", hash)}};
}

std::string_view stored_inputs_id(const Value& each) {
    const Value* id = member_of_each(each, "Stored");
    return id != nullptr && id->as_string() != nullptr ? std::string_view(*id->as_string()) : "";
}

std::int64_t stored_inputs_count(const Value& each) {
    const Value* count = stored_inputs_id(each).empty() ? nullptr : member_of_each(each, "Count");
    return count != nullptr && count->as_int() != nullptr ? *count->as_int() : 0;
}

std::size_t Inputs::size() const {
    if (stored_ != nullptr) {
        return static_cast<std::size_t>(stored_->count);
    }
    return list_ != nullptr ? list_->size() : 0;
}

const Value& Inputs::at(std::size_t index) const {
    static const Value kNone;
    if (index >= size()) {
        return kNone;
    }
    if (list_ != nullptr) {
        return list_->at(index);
    }
    if (const std::size_t number = index / kChunkInputs; number != chunk_number_) {
        unpack_chunk(stored_->chunks.at(number).bytes, chunk_);
        chunk_number_ = number;
    }
    return chunk_.at(index % kChunkInputs);
}

}  // namespace nl::model
