#pragma once
// Works out expressions. One class over several files: names, texts and structures in eval.cc,
// operators and conditionals in eval_operators.cc, loops and splats in eval_loops.cc, functions in
// eval_call.cc.

#include "hcl/eval.h"

#include <fmt/format.h>

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::hcl::internal {

class Evaluator {
public:
    Evaluator(const EvalContext& context, Diagnostics& diagnostics)
        : context_(context), diagnostics_(diagnostics), budget_(context.budget()) {}

    /// Every value passes through here, and is rejected if it exceeds the limits of budget.h. Once
    /// the budget is exhausted, the result is unknown and `evaluate` reports the error.
    Value run(const Expr& e);

private:
    Value compute(const Expr& e);
    Value too_large(const Value& value, const Range& range);
    /// Converts the value and charges for it.
    Result<Value> converted_to(const Value& value, const Type& type);
    void adopt(const Diagnostics& others);
    Value mistake(std::string summary, std::string detail, const Range& range, Type type = {});
    Value along(Value value, std::span<const Step> steps);
    /// The reference's own text, with the delimiters it was written with where it stands alone.
    std::string kept_text(const Expr& e);
    Value variable(const Expr& e);
    Value text(const Expr& e);
    Value object(const Expr& e);
    Value unary(const Expr& e);
    Value binary(const Expr& e);
    /// One operator on operands that are worked out.
    Value operation(const Expr& e, Value left, Value right);
    /// Only the mistakes of the chosen branch count.
    Value conditional(const Expr& e);
    Value loop(const Expr& e);
    struct Rounds {
        Value::Items items;
        Value::Attributes attributes;
        std::map<std::string, Value::Items, std::less<>> groups;
        std::string text;
        bool known{true};
    };
    void one_round(const ForParts& parts, const EvalContext& inner, bool as_text, Rounds& out);
    Value splat(const Expr& e);
    Value call(const Expr& e);
    Value unknown_function(const Expr& e);
    /// The arguments of a call, each with where it was written.
    struct Given {
        std::vector<Value> values;
        std::vector<Range> sources;
    };
    /// These two are false where the function cannot be called: for a mistake, or an unknown value.
    bool evaluate_arguments(const Expr& e, Given& given);
    bool fit_arguments(const Expr& e, const Function& function, Given& given);
    Value invalid_argument(std::string_view parameter, std::string_view why, const Range& range);
    Value attempt(const Expr& e);
    Value ask(const Expr& e);
    Value convert_call(const Expr& e);
    bool argument_count(const Expr& e, std::span<const std::string_view> names);
    static Range call_end(const Expr& e);

    const EvalContext& context_;
    Diagnostics& diagnostics_;
    Budget budget_;
};

}  // namespace nl::hcl::internal
