#pragma once
// Task states as allocations keep them: encoded, in one piece of memory with its length, the common
// event types as one byte. Immutable; copies share. Internal to state but for its size in the row.

#include "base/bytes.h"
#include "base/codec.h"
#include "base/value.h"
#include "model/allocation/task_state.h"

#include <cstdint>
#include <utility>

namespace nl::state {

class PackedStates {
public:
    PackedStates() = default;
    /// No tasks: nothing is kept.
    explicit PackedStates(const Map<model::TaskState>& tasks);
    /// Takes what bytes() gave. Errors: Corruption.
    static Result<PackedStates> from_bytes(BytesView bytes);

    PackedStates(const PackedStates& other);
    PackedStates(PackedStates&& other) noexcept : data_(std::exchange(other.data_, nullptr)) {}
    PackedStates& operator=(PackedStates other) noexcept {
        std::swap(data_, other.data_);
        return *this;
    }
    ~PackedStates();

    explicit operator bool() const { return data_ != nullptr; }
    BytesView bytes() const;
    Map<model::TaskState> tasks() const;
    /// Without unpacking: no task has failed, was restarted or paused, has a failing check or waits
    /// for something before its start.
    bool is_uneventful() const { return data_ == nullptr || data_->eventful == 0; }

private:
    void hold(BytesView bytes, bool eventful);

    /// Followed by the content. The count is no atomic, for the reason state/containers/ref.h
    /// gives.
    struct Head {
        std::uint32_t count;
        std::uint32_t size : 31;
        std::uint32_t eventful : 1;
    };
    Head* data_{nullptr};
};

}  // namespace nl::state
