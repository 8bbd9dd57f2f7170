#pragma once
// A counted pointer of eight bytes to an immutable value, for what rows share. Its count is no
// atomic: only the thread that owns the store copies and drops rows (and whoever frees the last
// snapshot of a store that is gone). Readers look through it and take no copy. Internal to state.

#include <cstdint>
#include <utility>

namespace nl::state {

template <class T>
class Ref {
public:
    Ref() = default;
    Ref(std::nullptr_t) {}  // NOLINT(google-explicit-constructor): as other pointers do
    static Ref of(T value) {
        Ref out;
        out.held_ = new Held{1, std::move(value)};
        return out;
    }
    Ref(const Ref& other) : held_(other.held_) {
        if (held_ != nullptr) {
            ++held_->count;
        }
    }
    Ref(Ref&& other) noexcept : held_(std::exchange(other.held_, nullptr)) {}
    Ref& operator=(Ref other) noexcept {
        std::swap(held_, other.held_);
        return *this;
    }
    ~Ref() {
        if (held_ != nullptr && --held_->count == 0) {
            delete held_;
        }
    }

    explicit operator bool() const { return held_ != nullptr; }
    const T* get() const { return held_ == nullptr ? nullptr : &held_->value; }
    const T& operator*() const { return held_->value; }
    const T* operator->() const { return &held_->value; }
    friend bool operator==(const Ref& a, const Ref& b) { return a.held_ == b.held_; }

private:
    struct Held {
        std::uint64_t count;
        const T value;
    };
    Held* held_{nullptr};
};

}  // namespace nl::state
