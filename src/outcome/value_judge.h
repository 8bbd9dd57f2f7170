#pragma once
// Decides whether a job is healthy with a value from `var set`.

#include "outcome/outcome.h"
#include "outcome/value_progress.h"

#include <set>

namespace nl::outcome {

/// Long enough for an agent to restart, or for its allocations to be replaced.
inline constexpr Duration kNodeAwaitedFor = minutes(1);

struct ValueChange {
    /// For the commands in messages.
    std::string program{};
    std::string job{};
    /// The groups that have a template with change_mode "rollout".
    std::set<std::string> groups{};
    /// How long the templates may hold a change back.
    Duration template_wait{};
    /// The variable's modify index.
    std::int64_t index{};
    /// Set if the command wrote nothing, because the variable got this value so long ago.
    std::optional<Duration> age{};
    /// True if a job that is down fails the command.
    bool is_strict{};
    /// True if the variable does not belong to this job.
    bool is_shared{};
};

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
    Outcome describe_failure(const ValueProgress& progress) const;
    Outcome judge_hold(const ValueProgress& progress);
    Outcome judge_nodes(const std::string& silent);
    Outcome judge_outage(const Allocations& allocs, const std::string& group);
    void warn_once(const std::string& subject, std::string text);

    ValueChange change_;
    Duration elapsed_;
    std::vector<Note> notes_;
    std::set<std::string> warned_;
    bool has_begun_{};
    bool has_ended_{};
    std::optional<Duration> held_since_;
    /// When a node was first and last found silent.
    std::optional<Duration> silent_since_;
    Duration silent_until_;
};

}  // namespace nl::outcome
