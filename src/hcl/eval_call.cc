#include "hcl/internal/evaluator.h"

namespace nl::hcl::internal {

/// The closing parenthesis.
Range Evaluator::call_end(const Expr& e) {
    Range close = e.range;
    close.start = close.end;
    --close.start.column;
    --close.start.byte;
    return close;
}

/// Whether a function that looks at expressions is given as many as it has parameters.
bool Evaluator::argument_count(const Expr& e, std::span<const std::string_view> names) {
    if (e.operands.size() < names.size()) {
        mistake(
            "Not enough function arguments",
            fmt::format(
                "Function \"{}\" expects {} argument(s). Missing value for \"{}\".",
                e.name,
                names.size(),
                names[e.operands.size()]
            ),
            call_end(e)
        );
        return false;
    }
    if (e.operands.size() > names.size()) {
        mistake(
            "Too many function arguments",
            fmt::format("Function \"{}\" expects only {} argument(s).", e.name, names.size()),
            e.operands[names.size()]->start_range
        );
        return false;
    }
    return true;
}

Value Evaluator::ask(const Expr& e) {
    static constexpr std::string_view kNames[] = {"expression"};
    if (!argument_count(e, kNames)) {
        return Value::unknown(Kind::Bool);
    }
    Diagnostics mistakes;
    Evaluator(context_, mistakes).run(*e.operands[0]);
    return Value::boolean(!mistakes.has_errors());
}

Value Evaluator::attempt(const Expr& e) {
    const auto failed = [&](std::string_view why) {
        return mistake(
            "Error in function call",
            fmt::format("Call to function \"try\" failed: {}.", why),
            e.start_range
        );
    };
    if (e.operands.empty()) {
        return failed("at least one argument is required");
    }
    Diagnostics all;
    for (const ExprPtr& candidate : e.operands) {
        Diagnostics mistakes;
        const Value v = Evaluator(context_, mistakes).run(*candidate);
        if (!mistakes.has_errors() || budget_.exhausted()) {
            return v;
        }
        all.append(mistakes);
    }
    std::string why = "no expression succeeded:";
    for (const Diagnostic& d : all.items()) {
        why += fmt::format("\n- {}\n  {}", d.summary, d.detail);
    }
    return failed(why + "\n\nAt least one expression must produce a successful result");
}

Value Evaluator::convert_call(const Expr& e) {
    static constexpr std::string_view kNames[] = {"value", "type"};
    if (!argument_count(e, kNames)) {
        return Value::unknown();
    }
    const Value v = run(*e.operands[0]);
    const Range& written = e.operands[1]->range;
    if (!budget_.spend((written.end.byte - written.start.byte) / 4)) {
        return Value::unknown();
    }
    const std::size_t before = diagnostics_.error_count();
    const Type type = type_of_expression(*e.operands[1], diagnostics_);
    if (diagnostics_.error_count() != before) {
        return Value::unknown();
    }
    auto converted = converted_to(v, type);
    if (!converted) {
        return invalid_argument("value", converted.error().message, e.operands[0]->start_range);
    }
    return std::move(*converted);
}

Value Evaluator::invalid_argument(
    std::string_view parameter, std::string_view why, const Range& range
) {
    return mistake(
        "Invalid function argument",
        fmt::format("Invalid value for \"{}\" parameter: {}.", parameter, why),
        range
    );
}

Value Evaluator::unknown_function(const Expr& e) {
    Range name_range = e.range;
    name_range.end = e.start_range.end;
    --name_range.end.column;
    --name_range.end.byte;
    if (const std::size_t space = e.name.rfind("::"); space != std::string::npos) {
        return mistake(
            "Call to unknown function",
            fmt::format("There are no functions in namespace \"{}\".", e.name.substr(0, space + 2)),
            name_range
        );
    }
    std::vector<std::string_view> known{"try", "can", "convert"};
    for (const auto& [name, unused] : *context_.functions) {
        known.push_back(name);
    }
    budget_.spend(known.size());
    const std::string_view near = nearest_name(e.name, known);
    return mistake(
        "Call to unknown function",
        fmt::format("There is no function named \"{}\".", e.name) +
            (near.empty() ? "" : fmt::format(" Did you mean \"{}\"?", near)),
        name_range
    );
}

bool Evaluator::evaluate_arguments(const Expr& e, Given& given) {
    for (std::size_t i = 0; i < e.operands.size(); ++i) {
        Value v = run(*e.operands[i]);
        if (!e.expand_last || i + 1 < e.operands.size()) {
            given.values.push_back(std::move(v));
            given.sources.push_back(e.operands[i]->start_range);
            continue;
        }
        if (v.is_unknown()) {
            return false;
        }
        if (v.is_null() || !v.is_sequence()) {
            mistake(
                "Invalid expanding argument value",
                v.is_null() ? "The expanding argument (indicated by ...) must not be null."
                            : "The expanding argument (indicated by ...) must be of a tuple, list, "
                              "or set type.",
                e.operands[i]->range
            );
            return false;
        }
        if (!budget_.spend(v.length())) {
            return false;
        }
        for (const Value& item : v.items()) {
            given.values.push_back(item);
            given.sources.push_back(e.operands[i]->range);
        }
    }
    return true;
}

bool Evaluator::fit_arguments(const Expr& e, const Function& function, Given& given) {
    const auto& parameters = function.parameters;
    if (given.values.size() < parameters.size()) {
        mistake(
            "Not enough function arguments",
            fmt::format(
                "Function \"{}\" expects{} {} argument(s). Missing value for \"{}\".",
                e.name,
                function.rest ? " at least" : "",
                parameters.size(),
                parameters[given.values.size()].name
            ),
            call_end(e)
        );
        return false;
    }
    if (!function.rest && given.values.size() > parameters.size()) {
        mistake(
            "Too many function arguments",
            fmt::format("Function \"{}\" expects only {} argument(s).", e.name, parameters.size()),
            given.sources[parameters.size()]
        );
        return false;
    }

    bool fit = true;
    for (std::size_t i = 0; i < given.values.size(); ++i) {
        const Parameter& p = i < parameters.size() ? parameters[i] : *function.rest;
        Value& value = given.values[i];
        // Collections are charged in `call`, before they are converted.
        auto converted = p.type.is_primitive() ? converted_to(value, p.type) : convert(value, p.type);
        if (!converted) {
            invalid_argument(p.name, converted.error().message, given.sources[i]);
            fit = false;
            continue;
        }
        value = std::move(*converted);
        if (value.is_null() && !p.allow_null) {
            invalid_argument(p.name, "argument must not be null", given.sources[i]);
            fit = false;
        } else if (!p.allow_unknown && !value.is_wholly_known()) {
            fit = false;
        }
    }
    return fit;
}

Value Evaluator::call(const Expr& e) {
    if (e.name == "try") {
        return attempt(e);
    }
    if (e.name == "can") {
        return ask(e);
    }
    if (e.name == "convert") {
        return convert_call(e);
    }
    if (context_.functions == nullptr) {
        return mistake("Function calls not allowed", "Functions may not be called here.", e.range);
    }
    const auto found = context_.functions->find(e.name);
    if (found == context_.functions->end()) {
        return unknown_function(e);
    }
    const Function& function = found->second;
    Given given;
    if (!evaluate_arguments(e, given)) {
        return Value::unknown();
    }
    const auto charged = [&](const Value& v) {
        return function.shallow && v.depth() > 0 ? 0 : v.weight() - kNodeWeight;
    };
    std::size_t read = 0;
    for (const Value& argument : given.values) {
        read += charged(argument);
    }
    if (!budget_.spend_bytes(read) || !fit_arguments(e, function, given)) {
        return Value::unknown();
    }
    FunctionEnvironment none;
    FunctionEnvironment& environment =
        context_.environment != nullptr ? *context_.environment : none;
    environment.budget = budget_;
    auto result = function.call(given.values, environment);
    if (budget_.exhausted()) {
        return Value::unknown();
    }
    if (result) {
        if (!function.shallow && charged(*result) > read) {
            budget_.spend_bytes(charged(*result) - read);
        }
        return std::move(*result);
    }
    const FunctionError& error = result.error();
    budget_.spend_bytes(error.wasted_bytes);
    if (const auto at = static_cast<std::size_t>(error.argument);
        error.argument >= 0 && at < given.sources.size()) {
        const Parameter& p =
            at < function.parameters.size() ? function.parameters[at] : *function.rest;
        return invalid_argument(p.name, error.message, given.sources[at]);
    }
    return mistake(
        "Error in function call",
        fmt::format("Call to function \"{}\" failed: {}.", e.name, error.message),
        e.start_range
    );
}

}  // namespace nl::hcl::internal
