#pragma once
// The work and memory budget of the template that the calling thread executes. Values count their
// own memory, so the limit applies to what is alive, not to what was ever allocated. Outside an
// execution nothing is limited.

#include <cstddef>
#include <cstdint>
#include <string>

namespace nl::expr {

inline constexpr std::size_t kMaxTemplateSteps = 20'000'000;
/// Reading this many bytes of values costs one step.
inline constexpr std::size_t kTemplateBytesPerStep = 128;
/// Parsing, escaping or matching text is this many times slower than copying or comparing it. The
/// factor keeps an execution that uses all of its steps to a few seconds.
inline constexpr std::size_t kTextProcessingFactor = 8;
inline constexpr std::size_t kMaxTemplateMemory = std::size_t{256} << 20U;
/// The limit of the output, of one string, and of the arguments of one call.
inline constexpr std::size_t kMaxTemplateOutput = std::size_t{64} << 20U;
/// How deep a value may nest when it is printed, compared or converted.
inline constexpr int kMaxDataDepth = 100;

/// Each check returns false once any limit has been exceeded. A function may then return anything:
/// the executor discards the result and reports `failure()`.
namespace budget {

/// Applies the limits to this thread while it lives.
class Execution {
public:
    /// When it ends, it adds the steps that were spent to `*steps`, unless that is null.
    explicit Execution(std::size_t* steps);
    ~Execution();
    Execution(const Execution&) = delete;
    Execution& operator=(const Execution&) = delete;

private:
    std::size_t* steps_;
};

bool spend(std::size_t steps);
bool spend_bytes(std::size_t bytes);
/// Checks that a string of this size may be created.
bool allows_text(std::size_t bytes);
/// Checks that this much more memory may be used.
bool allows_memory(std::size_t bytes);
bool allows_depth(std::size_t depth);
bool ok();
/// Describes the limit that was exceeded first.
std::string failure();

/// Memory that counts against the limit until its owner is destroyed.
class Allocation {
public:
    Allocation() = default;
    Allocation(const Allocation& other) { resize(other.bytes_); }
    Allocation& operator=(const Allocation&) = delete;
    ~Allocation() { resize(0); }

    std::size_t size() const { return bytes_; }
    void resize(std::size_t bytes);

private:
    std::size_t bytes_{0};
};

}  // namespace budget
}  // namespace nl::expr
