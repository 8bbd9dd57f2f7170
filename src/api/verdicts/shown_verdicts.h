#pragma once
// Verdicts (server/verdicts/verdicts.h) as one caller may see them, and as filters know them.
// Internal to api.

#include "api/context.h"
#include "api/handling/reading.h"
#include "model/answers/verdict.h"

#include <string>
#include <string_view>

namespace nl::api {

/// The verdicts of one answer.
class ShownVerdicts {
public:
    explicit ShownVerdicts(const Context& context) : context_(context) {}

    model::Verdict of_job(const model::Job& job);
    /// Leaves out what the caller may not read in that namespace.
    model::Verdict shown(model::Verdict verdict, std::string_view ns);

    /// When the first of them may change although nothing happens; zero: never.
    WallTime until() const { return until_; }
    /// Makes the look depend on all that verdicts of the namespace's jobs are made of.
    void watch(Look& look, std::string_view ns) const;

private:
    const Context& context_;
    WallTime until_;
};

enum class StatusOf : unsigned char { Job, Node, Run };

/// A user's filter in which `Status == "failing"` asks for the verdict's word, as every comparison
/// of Status does with a word that only verdicts have.
struct VerdictFilter {
    VerdictFilter(std::string_view written, StatusOf noun);

    std::string text;
    /// Rows need the field Verdict.
    bool names_verdict = false;
};

/// `row` with the field Verdict.
Value with_verdict(Value row, const model::Verdict& verdict);
/// What the filter looks at.
Value filtered_node(const model::Node& node, const VerdictFilter& filter);

}  // namespace nl::api
