#pragma once
// The inputs of a large array. They are stored once, beside the job, whose `each` only names them.

#include "base/bytes.h"
#include "base/codec.h"
#include "base/value.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

/// Up to this many inputs are listed in the job itself.
inline constexpr std::size_t kListedInputsMax = 10'000;
inline constexpr std::size_t kStoredInputsMax = 1'000'000;

struct StoredInputs {
    std::int64_t count{};
    /// In a chunk, each input leaves out the start and the end that it shares with the one before.
    std::vector<Blob> chunks{};

    NL_FIELDS(StoredInputs, (1, count), (2, chunks))
};

/// The values must be strings.
StoredInputs pack_inputs(const Value::List& inputs);
/// Errors: the chunks are damaged, or exceed a limit.
Result<void> check_stored_inputs(const StoredInputs& inputs);

/// Returns the `each` that names these inputs. It is equal for equal inputs.
Value each_of(const StoredInputs& inputs);
/// These return "" and 0 for any other `each`.
std::string_view stored_inputs_id(const Value& each);
std::int64_t stored_inputs_count(const Value& each);

/// A view of a list or of stored inputs, or of none. Reading in order is fastest.
class Inputs {
public:
    // NOLINTNEXTLINE(google-explicit-constructor)
    Inputs(const Value::List* list = nullptr) : list_(list) {}
    explicit Inputs(const StoredInputs& stored) : stored_(&stored) {}

    explicit operator bool() const { return list_ != nullptr || stored_ != nullptr; }
    bool is_stored() const { return stored_ != nullptr; }
    std::size_t size() const;
    /// Returns null past the end. The result is valid until the next call.
    const Value& at(std::size_t index) const;

private:
    const Value::List* list_{};
    const StoredInputs* stored_{};
    mutable Value::List chunk_;
    mutable std::size_t chunk_number_{SIZE_MAX};
};

}  // namespace nl::model
