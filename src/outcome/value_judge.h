#pragma once
// Decides whether a job is healthy with a value from `var set`.

#include "outcome/outcome.h"
#include "outcome/value_history.h"
#include "outcome/value_progress.h"

#include <set>

namespace nl::outcome {

/// Long enough for an agent to restart, or for its allocations to be replaced.
inline constexpr Duration kNodeAwaitedFor = minutes(1);

struct ValueView {
    Allocations allocs{};
    /// A node of those groups that has not answered since the write, or "". Such a node
    /// reports nothing, which looks like a change without effect.
    std::string silent_node{};
};

class ValueJudge {
public:
    explicit ValueJudge(ValueChange change) : change_(std::move(change)) {}

    /// `elapsed` is the time for which the change has been followed. Do not call it after a result.
    Outcome judge(const ValueView& view, Duration elapsed);

private:
    Outcome decide(const ValueView& view);
    ValueProgress measure(const Allocations& readers);
    void add_first_start(const Allocation& alloc, ValueProgress& progress);
    std::string excuse(const Allocations& readers, const ValueProgress& progress) const;
    Outcome warn_of_outage(const std::string& why_harmless);
    Outcome describe_failure(const ValueProgress& progress) const;
    Outcome judge_hold(const ValueProgress& progress);
    Outcome judge_nodes(const std::string& silent);
    Outcome judge_outage(const Allocations& allocs, const std::string& group);
    void warn_once(const std::string& subject, std::string text);

    ValueChange change_;
    Duration elapsed_;
    std::vector<Note> notes_;
    std::set<std::string> warned_;
    /// The allocations that started with the value. Their first events may be gone later.
    std::set<std::string> first_starts_;
    bool has_been_healthy_{};
    bool has_looked_{};
    bool has_begun_{};
    bool has_ended_{};
    std::optional<Duration> held_since_;
    /// When a node was first and last found silent.
    std::optional<Duration> silent_since_;
    Duration silent_until_;
};

}  // namespace nl::outcome
