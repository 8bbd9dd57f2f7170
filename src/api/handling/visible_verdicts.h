#pragma once
// Redacts health statuses (server/verdicts/verdicts.h) for a caller, and exposes them to filters.
// Internal to api.

#include "api/context.h"
#include "api/handling/reading.h"
#include "model/answers/verdict.h"
#include "server/evals/queue_answers.h"
#include "wire/json.h"

#include <string>
#include <string_view>

namespace nl::api {

/// Computes the health statuses for one response.
class VisibleVerdicts {
public:
    explicit VisibleVerdicts(const Context& context) : context_(context) {}

    model::Verdict of_job(const model::Job& job);
    /// For other statuses of the same response.
    server::QueueAnswers* queue() { return &queue_; }
    /// Removes the details that the caller may not read in the namespace.
    model::Verdict shown(model::Verdict verdict, std::string_view ns);

    /// Returns the earliest time at which a status can change without a state change, or zero.
    WallTime until() const { return until_; }
    /// Makes the query watch everything that affects the health of the namespace's jobs.
    void watch(Look& look, std::string_view ns) const;

private:
    const Context& context_;
    WallTime until_;
    server::QueueAnswers queue_;
};

enum class StatusOf : unsigned char { Job, Node, Run };

/// A filter in which comparisons of Status with a health-only value, such as `Status == "failing"`,
/// are rewritten to use the health status.
struct VerdictFilter {
    VerdictFilter(std::string_view written, StatusOf noun);

    std::string text;
    /// True if the filter reads the Verdict field.
    bool names_verdict = false;
};

/// Returns `row` with the Verdict field added.
Value with_verdict(Value row, const model::Verdict& verdict);
/// Converts a node to the value that the filter evaluates.
Value filtered_node(const model::Node& node, const VerdictFilter& filter, wire::ValueOptions only);

}  // namespace nl::api
