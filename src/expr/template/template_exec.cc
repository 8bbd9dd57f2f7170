#include "base/strings.h"
#include "expr/template/template.h"
#include "expr/template/template_node.h"
#include "expr/template/variable_stack.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>

namespace nl::expr {
namespace {

using Kind = TemplateNode::Kind;
using Definitions = std::map<std::string, std::shared_ptr<const TemplateNode>, std::less<>>;

enum class Flow : unsigned char { On, Break, Continue };

/// Which arguments a function only stores, returns or indexes. Those are not walked and cost
/// nothing, so a loop can look things up in a large map.
enum class Unwalked : unsigned char { None, First, Values, All };

Unwalked unwalked_arguments(std::string_view function) {
    static const std::map<std::string_view, Unwalked> kFunctions{
        {"index", Unwalked::First},
        {"len", Unwalked::First},
        {"not", Unwalked::All},
        {"slice", Unwalked::First},
        {"sprig_append", Unwalked::First},
        {"sprig_coalesce", Unwalked::All},
        {"sprig_default", Unwalked::All},
        {"sprig_dict", Unwalked::Values},
        {"sprig_empty", Unwalked::All},
        {"sprig_first", Unwalked::First},
        {"sprig_get", Unwalked::First},
        {"sprig_hasKey", Unwalked::First},
        {"sprig_kindOf", Unwalked::All},
        {"sprig_last", Unwalked::First},
        {"sprig_prepend", Unwalked::First},
        {"sprig_push", Unwalked::First},
        {"sprig_rest", Unwalked::First},
        {"sprig_set", Unwalked::First},
        {"sprig_slice", Unwalked::First},
        {"sprig_ternary", Unwalked::All},
        {"sprig_unset", Unwalked::First},
    };
    const auto found = kFunctions.find(function);
    return found == kFunctions.end() ? Unwalked::None : found->second;
}

/// These functions are fast, and loops use them to build long strings and to search long lists.
bool only_copies_or_compares(std::string_view function) {
    static const std::set<std::string_view> kFunctions{
        "contains", "eq", "in", "ne", "print", "printf", "println", "sprig_cat", "sprig_has"
    };
    return kFunctions.contains(function);
}

bool charge_arguments(
    std::string_view function, const std::vector<Dyn>& arguments, Unwalked unwalked
) {
    const std::size_t text_factor = only_copies_or_compares(function) ? 1 : kTextProcessingFactor;
    std::size_t total_bytes = 0;
    for (std::size_t i = 0; i < arguments.size(); ++i) {
        const bool skipped = unwalked == Unwalked::All || (unwalked == Unwalked::First && i == 0) ||
                             (unwalked == Unwalked::Values && i % 2 == 1);
        if (!skipped && !charge_walk(arguments[i], total_bytes, text_factor)) {
            return false;
        }
    }
    return true;
}

/// Messages quote values and source text, and end up in task events.
std::string abbreviated(std::string_view text) {
    constexpr std::size_t kMaxBytes = 2000;
    return text.size() <= kMaxBytes
               ? std::string(text)
               : std::string(text.substr(0, strings::character_start(text, kMaxBytes))) + "...";
}

/// The cost of an operand, a field or a variable, besides the length of its name.
constexpr std::size_t kOperandBytes = kTemplateBytesPerStep / 4;

class Executor {
public:
    Executor(
        const TemplateOptions& options,
        const Definitions& definitions,
        const TemplateFunctions& functions
    )
        : options_(options), definitions_(definitions), functions_(functions) {}

    Result<std::string> run(const Dyn& data) {
        variables_ = VariableStack(data);
        const TemplateNode& root = *definitions_.at(options_.name);
        NL_TRY(const Flow flow, walk(root, data, 0));
        static_cast<void>(flow);
        if (!budget::ok()) {
            return over_budget(root);
        }
        return std::move(out_);
    }

private:
    std::unexpected<Error> wrong(const TemplateNode& at, std::string_view what) const {
        return fail(
            ErrorCode::InvalidArgument,
            "template: {}:{}: executing \"{}\" at <{}>: {}",
            options_.name,
            at.line,
            options_.name,
            abbreviated(at.text),
            abbreviated(what)
        );
    }

    std::unexpected<Error> over_budget(const TemplateNode& at) const {
        return wrong(at, budget::failure());
    }

    /// Calls a function or method within the budget.
    template <class Function>
    Result<Dyn> invoke(
        const TemplateNode& at,
        std::string_view name,
        const Function& function,
        std::vector<Dyn>& given,
        Unwalked unwalked
    ) {
        if (!charge_arguments(name, given, unwalked)) {
            return over_budget(at);
        }
        Result<Dyn> result = function(given);
        const std::string* text = result ? result->as_string() : nullptr;
        if (!budget::allows_text(text != nullptr ? text->size() : 0)) {
            return over_budget(at);
        }
        if (!result) {
            return wrong(at, fmt::format("error calling {}: {}", name, result.error().message));
        }
        return result;
    }

    void bind(const TemplateNode& pipe, const std::string& name, const Dyn& value) {
        budget::spend_bytes(name.size());
        if (!pipe.assigns) {
            variables_.declare(name, value);
        } else if (Dyn* known = variables_.find(name)) {
            *known = value;
        }
    }

    Result<void> emit(const TemplateNode& at, std::string_view text) {
        if (out_.size() + text.size() > kMaxTemplateOutput) {
            return wrong(at, fmt::format("the output exceeds the limit of {} bytes", kMaxTemplateOutput));
        }
        out_ += text;
        return {};
    }

    Result<Flow> walk(
        const TemplateNode& node, const Dyn& dot, int depth
    ) {  // NOLINT(misc-no-recursion)
        if (!budget::spend(1)) {
            return over_budget(node);
        }
        if (depth > kMaxTemplateDepth) {
            return wrong(
                node, fmt::format("exceeded maximum template depth ({})", kMaxTemplateDepth)
            );
        }
        switch (node.kind) {
            case Kind::List: {
                const std::size_t mark = variables_.size();
                for (const TemplateNode& child : node.children) {
                    NL_TRY(const Flow flow, walk(child, dot, depth));
                    if (flow != Flow::On) {
                        variables_.unwind(mark);
                        return flow;
                    }
                }
                variables_.unwind(mark);
                return Flow::On;
            }
            case Kind::Text:
                NL_TRY_VOID(emit(node, node.text));
                return Flow::On;
            case Kind::Action: {
                const TemplateNode& pipe = node.children.front();
                NL_TRY(const Dyn value, evaluate(pipe, dot, depth));
                if (pipe.variables.empty()) {
                    if (std::size_t bytes = 0; !charge_walk(value, bytes)) {
                        return over_budget(node);
                    }
                    NL_TRY_VOID(emit(node, value.is_nil() ? "<no value>" : value.text()));
                }
                return Flow::On;
            }
            case Kind::If:
            case Kind::With: {
                const std::size_t mark = variables_.size();
                NL_TRY(const Dyn value, evaluate(node.children[0], dot, depth));
                Result<Flow> flow = Flow::On;
                if (value.truth()) {
                    flow = walk(node.children[1], node.kind == Kind::With ? value : dot, depth + 1);
                } else if (node.children.size() > 2) {
                    flow = walk(node.children[2], dot, depth + 1);
                }
                variables_.unwind(mark);
                return flow;
            }
            case Kind::Range:
                return range(node, dot, depth);
            case Kind::Call: {
                budget::spend_bytes(node.text.size());
                const auto found = definitions_.find(node.text);
                if (found == definitions_.end()) {
                    return wrong(node, fmt::format("template \"{}\" not defined", node.text));
                }
                Dyn data;
                if (!node.children.empty()) {
                    NL_TRY(data, evaluate(node.children[0], dot, depth));
                }
                VariableStack saved = std::exchange(variables_, VariableStack(data));
                auto flow = walk(*found->second, data, depth + 1);
                variables_ = std::move(saved);
                return flow;
            }
            case Kind::Break:
                return Flow::Break;
            case Kind::Continue:
                return Flow::Continue;
            case Kind::Pipe:
            case Kind::Command:
            case Kind::Literal:
            case Kind::Nil:
            case Kind::Dot:
            case Kind::Field:
            case Kind::Variable:
            case Kind::Function:
            case Kind::Chain:
                break;
        }
        return wrong(node, "this construct is not allowed here");
    }

    Result<Flow> range(
        const TemplateNode& node, const Dyn& dot, int depth
    ) {  // NOLINT(misc-no-recursion)
        const std::size_t mark = variables_.size();
        const TemplateNode& pipe = node.children[0];
        NL_TRY(const Dyn over, evaluate_commands(pipe, dot, depth));
        const auto once = [&](const Dyn& key, const Dyn& item) -> Result<Flow> {
            const std::size_t inner = variables_.size();
            if (pipe.variables.size() == 1) {
                bind(pipe, pipe.variables[0], item);
            } else if (pipe.variables.size() == 2) {
                bind(pipe, pipe.variables[0], key);
                bind(pipe, pipe.variables[1], item);
            }
            auto flow = walk(node.children[1], item, depth + 1);
            variables_.unwind(inner);
            return flow;
        };
        bool any = false;
        if (const DynList* list = over.as_list()) {
            for (std::size_t i = 0; i < list->size(); ++i) {
                any = true;
                NL_TRY(const Flow flow, once(static_cast<std::int64_t>(i), (*list)[i]));
                if (flow == Flow::Break) {
                    break;
                }
            }
        } else if (const std::int64_t* count = over.as_int()) {
            for (std::int64_t i = 0; i < *count; ++i) {
                any = true;
                NL_TRY(const Flow flow, once(i, i));
                if (flow == Flow::Break) {
                    break;
                }
            }
        } else if (DynObject* object = over.as_object(); object != nullptr && !object->is_struct) {
            // What the body does to a shared object must not move the ground under the loop.
            const DynObject copy = *object;
            for (const auto& [key, item] : copy.fields) {
                any = true;
                NL_TRY(const Flow flow, once(key, item));
                if (flow == Flow::Break) {
                    break;
                }
            }
        } else if (!over.is_nil()) {
            if (std::size_t bytes = 0; !charge_walk(over, bytes)) {
                return over_budget(pipe);
            }
            return wrong(pipe, fmt::format("range can't iterate over {}", over.text()));
        }
        variables_.unwind(mark);
        if (!any && node.children.size() > 2) {
            return walk(node.children[2], dot, depth + 1);
        }
        return Flow::On;
    }

    // ---- expressions

    Result<Dyn> evaluate(
        const TemplateNode& pipe, const Dyn& dot, int depth
    ) {  // NOLINT(misc-no-recursion)
        NL_TRY(Dyn value, evaluate_commands(pipe, dot, depth));
        for (const std::string& name : pipe.variables) {
            bind(pipe, name, value);
        }
        return value;
    }

    Result<Dyn> evaluate_commands(
        const TemplateNode& pipe, const Dyn& dot, int depth
    ) {  // NOLINT(misc-no-recursion)
        if (!budget::spend(1)) {
            return over_budget(pipe);
        }
        if (depth > kMaxTemplateDepth) {
            return wrong(pipe, "exceeded maximum template depth");
        }
        std::optional<Dyn> value;
        for (const TemplateNode& command : pipe.children) {
            NL_TRY(Dyn next, run_command(command, dot, value ? &*value : nullptr, depth + 1));
            value = std::move(next);
        }
        return std::move(*value);
    }

    Result<Dyn> run_command(  // NOLINT(misc-no-recursion)
        const TemplateNode& command,
        const Dyn& dot,
        const Dyn* last,
        int depth
    ) {
        const TemplateNode& first = command.children.front();
        if (first.kind == Kind::Function) {
            return call_function(first, command, dot, last, depth);
        }
        const bool has_arguments = command.children.size() > 1 || last != nullptr;
        if (has_arguments && (first.kind == Kind::Field || first.kind == Kind::Variable ||
                              first.kind == Kind::Chain)) {
            return call_method(first, command, dot, last, depth);
        }
        if (has_arguments) {
            return wrong(first, fmt::format("can't give argument to non-function {}", first.text));
        }
        return operand(first, dot, depth);
    }

    Result<Dyn> operand(
        const TemplateNode& node, const Dyn& dot, int depth
    ) {  // NOLINT(misc-no-recursion)
        budget::spend_bytes(kOperandBytes);
        switch (node.kind) {
            case Kind::Literal:
                return node.value;
            case Kind::Nil:
                return Dyn();
            case Kind::Dot:
                return dot;
            case Kind::Field:
                return fields(node, dot, node.names, 0);
            case Kind::Variable:
                return fields(node, variable(node.names[0]), node.names, 1);
            case Kind::Function: {
                TemplateNode command;
                command.kind = Kind::Command;
                command.line = node.line;
                command.children.push_back(node);
                return call_function(node, command, dot, nullptr, depth);
            }
            case Kind::Chain: {
                NL_TRY(const Dyn base, operand(node.children[0], dot, depth + 1));
                return fields(node, base, node.names, 0);
            }
            case Kind::Pipe:
                return evaluate(node, dot, depth + 1);
            case Kind::List:
            case Kind::Text:
            case Kind::Action:
            case Kind::If:
            case Kind::Range:
            case Kind::With:
            case Kind::Call:
            case Kind::Break:
            case Kind::Continue:
            case Kind::Command:
                break;
        }
        return wrong(node, "expected a value");
    }

    Dyn variable(const std::string& name) {
        budget::spend_bytes(name.size());
        const Dyn* found = variables_.find(name);
        return found == nullptr ? Dyn() : *found;
    }

    Result<Dyn> fields(
        const TemplateNode& node, Dyn value, const std::vector<std::string>& names, std::size_t from
    ) {
        for (std::size_t i = from; i < names.size(); ++i) {
            NL_TRY(value, field(node, value, names[i], {}));
        }
        return value;
    }

    Result<Dyn> field(
        const TemplateNode& node,
        const Dyn& value,
        const std::string& name,
        std::vector<Dyn> arguments
    ) {
        budget::spend_bytes(kOperandBytes + name.size());
        const DynObject* object = value.as_object();
        if (object == nullptr) {
            if (value.is_nil()) {
                if (options_.error_on_missing_key) {
                    return wrong(node, fmt::format("nil data; no entry for key \"{}\"", name));
                }
                return Dyn();
            }
            return wrong(
                node, fmt::format("can't evaluate field {} in type {}", name, value.kind())
            );
        }
        if (const auto method = object->methods.find(name); method != object->methods.end()) {
            return invoke(node, name, method->second, arguments, Unwalked::None);
        }
        if (!arguments.empty()) {
            return wrong(
                node, fmt::format("{} has arguments but cannot be invoked as function", name)
            );
        }
        if (const auto at = object->fields.find(name); at != object->fields.end()) {
            return at->second;
        }
        if (object->is_struct) {
            return wrong(node, fmt::format("can't evaluate field {}", name));
        }
        if (options_.error_on_missing_key) {
            return wrong(node, fmt::format("map has no entry for key \"{}\"", name));
        }
        return object->zero.value_or(Dyn());
    }

    Result<std::vector<Dyn>> arguments(  // NOLINT(misc-no-recursion)
        const TemplateNode& command,
        const Dyn& dot,
        const Dyn* last,
        int depth
    ) {
        std::vector<Dyn> out;
        for (std::size_t i = 1; i < command.children.size(); ++i) {
            NL_TRY(Dyn value, operand(command.children[i], dot, depth + 1));
            out.push_back(std::move(value));
        }
        if (last != nullptr) {
            out.push_back(*last);
        }
        return out;
    }

    Result<Dyn> call_method(  // NOLINT(misc-no-recursion)
        const TemplateNode& first,
        const TemplateNode& command,
        const Dyn& dot,
        const Dyn* last,
        int depth
    ) {
        Dyn base = dot;
        std::size_t from = 0;
        if (first.kind == Kind::Variable) {
            base = variable(first.names[0]);
            from = 1;
        } else if (first.kind == Kind::Chain) {
            NL_TRY(base, operand(first.children[0], dot, depth + 1));
        }
        if (first.names.size() <= from) {
            return wrong(first, fmt::format("can't give argument to non-function {}", first.text));
        }
        for (std::size_t i = from; i + 1 < first.names.size(); ++i) {
            NL_TRY(base, field(first, base, first.names[i], {}));
        }
        NL_TRY(std::vector<Dyn> given, arguments(command, dot, last, depth));
        return field(first, base, first.names.back(), std::move(given));
    }

    Result<Dyn> call_function(  // NOLINT(misc-no-recursion)
        const TemplateNode& node,
        const TemplateNode& command,
        const Dyn& dot,
        const Dyn* last,
        int depth
    ) {
        if (!budget::spend(1)) {
            return over_budget(node);
        }
        if (depth > kMaxTemplateDepth) {
            return wrong(node, "exceeded maximum template depth");
        }
        const std::string& name = node.text;
        if (name == "and" || name == "or") {
            return both(name == "and", node, command, dot, last, depth);
        }
        NL_TRY(std::vector<Dyn> given, arguments(command, dot, last, depth));
        const TemplateFunction* function = nullptr;
        if (const auto own = functions_.find(name); own != functions_.end()) {
            function = &own->second;
        } else if (const auto known = builtin_functions().find(name);
                   known != builtin_functions().end()) {
            function = &known->second;
        }
        if (function == nullptr) {
            return wrong(node, fmt::format("\"{}\" is not a defined function", name));
        }
        return invoke(node, name, *function, given, unwalked_arguments(name));
    }

    /// The first that is empty (and) or not (or); what follows it is not evaluated.
    Result<Dyn> both(  // NOLINT(misc-no-recursion)
        bool all,
        const TemplateNode& node,
        const TemplateNode& command,
        const Dyn& dot,
        const Dyn* last,
        int depth
    ) {
        Dyn value;
        bool any = false;
        for (std::size_t i = 1; i < command.children.size(); ++i) {
            NL_TRY(value, operand(command.children[i], dot, depth + 1));
            any = true;
            if (value.truth() != all) {
                return value;
            }
        }
        if (last != nullptr) {
            return *last;
        }
        if (!any) {
            return wrong(node, "wrong number of args for " + node.text + ": want at least 1 got 0");
        }
        return value;
    }

    const TemplateOptions& options_;
    const Definitions& definitions_;
    const TemplateFunctions& functions_;
    VariableStack variables_;
    std::string out_;
};

}  // namespace

Result<std::string> Template::execute(
    const Dyn& data, const TemplateFunctions& functions, std::size_t* steps
) const {
    const budget::Execution limits(steps);
    return Executor(options_, *definitions_, functions).run(data);
}

}  // namespace nl::expr
