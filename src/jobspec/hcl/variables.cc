#include "jobspec/hcl/variables.h"

#include "hcl/syntax/parser.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::jobspec {

using hcl::BodyAttribute;
using hcl::BodyBlock;
using hcl::Kind;
using hcl::Range;
using hcl::Value;

namespace {

/// Where messages about a whole value point.
Range whole_range(const BodyAttribute& a) {
    return a.expression() != nullptr ? a.expression()->range : a.value_range;
}

std::string unsupported(const BodyAttribute& a) {
    return fmt::format("An argument named \"{}\" is not expected here.", a.name);
}

}  // namespace

Variables::Variable* Variables::find(std::string_view name) {
    const auto found = by_name_.find(name);
    return found == by_name_.end() ? nullptr : &variables_[found->second];
}

void Variables::declare(const BodyBlock& block) {
    if (block.type == "variable") {
        declare_variable(block);
        return;
    }
    if (block.type != "variables" && block.type != "locals") {
        return;
    }
    const hcl::BodyContent content = block.body.read({}, context_, diagnostics_, made_);
    for (const BodyBlock& b : content.blocks) {
        diagnostics_.error(
            "Unexpected \"" + b.type + "\" block", "Blocks are not allowed here.", b.type_range
        );
    }
    for (const BodyAttribute& a : content.attributes) {
        if (block.type == "locals") {
            // One of a later block takes the place of an earlier one's.
            locals_.insert_or_assign(a.name, Local{.attribute = a});
            continue;
        }
        if (find(a.name) != nullptr) {
            diagnostics_.error(
                "Duplicate variable",
                fmt::format("Duplicate {} variable definition found.", a.name),
                a.name_range
            );
            continue;
        }
        by_name_.emplace(a.name, variables_.size());
        Variable& variable = variables_.emplace_back();
        variable.name = a.name;
        variable.range = a.name_range;
        variable.value = a.constant(context_, diagnostics_);
        variable.value_range = whole_range(a);
    }
}

void Variables::declare_variable(const BodyBlock& block) {
    const std::string& name = block.labels.at(0);
    if (find(name) != nullptr) {
        diagnostics_.error(
            "Duplicate variable",
            fmt::format("Duplicate {} variable definition found.", name),
            block.header_range
        );
        return;
    }
    const hcl::BodyContent content =
        block.body.read({{"validation", 0}}, context_, diagnostics_, made_);
    Variable variable;
    variable.name = name;
    variable.range = block.header_range;
    const BodyAttribute* given = nullptr;
    for (const BodyAttribute& a : content.attributes) {
        if (a.name == "default") {
            given = &a;
        } else if (a.name == "description") {
            if (!convert(a.evaluate(context_, diagnostics_), Kind::String)) {
                diagnostics_.error(
                    "Unsuitable value type", "Unsuitable value: a string is required", a.value_range
                );
            }
        } else if (a.name == "type") {
            if (a.expression() != nullptr) {
                // The file owns this expression, and outlives the variables.
                variable.written_type = {std::shared_ptr<void>(), a.expression()};
            } else {
                // In JSON the type is text.
                const auto text = a.evaluate(context_, diagnostics_);
                variable.written_type =
                    text.is_usable() && text.kind() == Kind::String
                        ? hcl::parse_expression(text.as_string(), a.value_range.file, diagnostics_)
                        : nullptr;
            }
            if (const auto type = variable.written_type) {
                variable.type = type_of_expression(*type, diagnostics_, hcl::TypeUse::Exact);
                variable.written_type = variable.type->has_dynamic() ? nullptr : type;
            }
        } else {
            const std::vector<std::string_view> known{"default", "type", "description"};
            const auto near = hcl::nearest_name(a.name, known);
            diagnostics_.error(
                "Unsupported argument",
                unsupported(a) + (near.empty() ? "" : fmt::format(" Did you mean \"{}\"?", near)),
                a.name_range
            );
        }
    }
    if (given != nullptr) {
        const Value value =
            with_defaults(variable.written_type.get(), given->constant(context_, diagnostics_));
        auto converted = convert(value, variable.type.value_or(hcl::Type{}));
        if (converted) {
            variable.value = std::move(*converted);
        } else {
            diagnostics_.error(
                "Invalid default value for variable",
                fmt::format(
                    "This default value is not compatible with the variable's type constraint: {}.",
                    converted.error().message
                ),
                whole_range(*given)
            );
            variable.value = Value::unknown();
        }
        variable.value_range = whole_range(*given);
        // Without a type of its own it has its default's.
        if (!variable.type && variable.value->type().is_primitive()) {
            variable.type = variable.value->type();
        }
    }
    for (const BodyBlock& b : content.blocks) {
        if (b.type == "validation") {
            add_rule(variable, b);
        } else {
            diagnostics_.error(
                "Unsupported block type",
                fmt::format("Blocks of type \"{}\" are not expected here.", b.type),
                b.type_range
            );
        }
    }
    by_name_.emplace(name, variables_.size());
    variables_.push_back(std::move(variable));
}

void Variables::add_rule(Variable& variable, const BodyBlock& block) {
    const hcl::BodyContent content = block.body.read({}, context_, diagnostics_, made_);
    Rule rule;
    bool has_condition = false;
    bool has_message = false;
    rule.range = block.header_range;
    for (const BodyAttribute& a : content.attributes) {
        if (a.name == "condition") {
            has_condition = true;
            rule.condition = a;
            bool refers = a.expression() == nullptr;
            if (a.expression() != nullptr) {
                std::vector<const hcl::Expr*> references;
                collect_references(*a.expression(), references);
                for (const hcl::Expr* e : references) {
                    const bool own =
                        e->name == "var" && !e->steps.empty() && e->steps[0].name == variable.name;
                    refers = refers || own;
                    if (e->name == "var" && !own) {
                        diagnostics_.error(
                            "Invalid reference in variable validation",
                            fmt::format(
                                "The condition for variable \"{}\" can only refer to the variable "
                                "itself, using var.{}.",
                                variable.name,
                                variable.name
                            ),
                            e->range
                        );
                    }
                }
            }
            if (!refers) {
                diagnostics_.error(
                    "Invalid variable validation condition",
                    fmt::format(
                        "The condition for variable \"{}\" must refer to var.{} in order to test "
                        "incoming values.",
                        variable.name,
                        variable.name
                    ),
                    whole_range(a)
                );
            }
        } else if (a.name == "error_message") {
            has_message = true;
            const Value text = a.evaluate(context_, diagnostics_);
            if (text.is_usable() && text.kind() == Kind::String) {
                rule.message = text.as_string();
            }
            if (rule.message.find_first_not_of(" \t\r\n") == std::string::npos) {
                diagnostics_.error(
                    "Invalid validation error message",
                    "An empty or blank string is not a valid nor useful error message.",
                    whole_range(a)
                );
            }
        } else {
            diagnostics_.error("Unsupported argument", unsupported(a), a.name_range);
        }
    }
    for (const auto& [there, what] :
         {std::pair(has_condition, "condition"), std::pair(has_message, "error_message")}) {
        if (!there) {
            diagnostics_.error(
                "Missing required argument",
                fmt::format("The argument \"{}\" is required, but no definition was found.", what),
                content.missing_range
            );
            return;
        }
    }
    variable.rules.push_back(std::move(rule));
}

// NOLINTNEXTLINE(misc-no-recursion): the parser bounds the depth of the type
Value Variables::with_defaults(const hcl::Expr* type, const Value& value) {
    if (type == nullptr || type->kind != hcl::ExprKind::Call || !value.is_usable()) {
        return value;
    }
    const hcl::Expr& argument = *type->operands.at(0);
    if (value.is_sequence() && type->name != "object" && type->name != "map") {
        Value::Items items = value.items();
        for (std::size_t i = 0; i < items.size(); ++i) {
            const hcl::Expr* element = type->name != "tuple"          ? &argument
                                       : i < argument.operands.size() ? argument.operands[i].get()
                                                                      : nullptr;
            items[i] = with_defaults(element, items[i]);
        }
        return Value::tuple(std::move(items));
    }
    if (!value.is_mapping() || (type->name != "object" && type->name != "map")) {
        return value;
    }
    Value::Attributes attributes = value.attributes();
    if (type->name == "map") {
        for (auto& [name, element] : attributes) {
            element = with_defaults(&argument, element);
        }
        return Value::object(std::move(attributes));
    }
    for (const hcl::ObjectItem& item : argument.items) {
        const hcl::Expr* written = item.value.get();
        if (item.bare_key && written->kind == hcl::ExprKind::Call && written->name == "optional") {
            Value& given = attributes[item.key->name];
            if (given.is_null() && written->operands.size() == 2) {
                given = hcl::evaluate(*written->operands[1], context_, diagnostics_);
            }
            written = written->operands.at(0).get();
        }
        if (const auto given = attributes.find(item.key->name); given != attributes.end()) {
            given->second = with_defaults(written, given->second);
        }
    }
    return Value::object(std::move(attributes));
}

void Variables::set(Variable& variable, Value value, std::string origin, const Range& range) {
    value = with_defaults(variable.written_type.get(), value);
    auto converted = convert(value, variable.type.value_or(hcl::Type{}));
    if (!converted) {
        diagnostics_.error(
            "Invalid value for variable",
            fmt::format(
                "The value for {} is not compatible with the variable's type constraint: {}.",
                variable.name,
                converted.error().message
            ),
            range
        );
        variable.value = Value::unknown();
        return;
    }
    variable.value = std::move(*converted);
    variable.origin = std::move(origin);
    variable.value_range = range;
}

/// A value given as text on the command line or in the environment.
Result<void> Variables::take_text(
    const std::string& name, const std::string& text, std::string origin, Variable& variable
) {
    // Without a type, the default's kind tells whether the text is meant as it stands.
    const Kind kind = variable.type    ? variable.type->kind()
                      : variable.value ? variable.value->type().kind()
                                       : Kind::String;
    const std::uint32_t file = names_.add(
        fmt::format("<value for var.{} from {}>", name, origin == "cmd" ? "arguments" : origin)
    );
    if (kind == Kind::String || kind == Kind::Dynamic) {
        set(variable, Value::string(text), std::move(origin), {.file = file});
        return {};
    }
    hcl::Diagnostics mistakes;
    const auto e = hcl::parse_expression(text, file, mistakes);
    if (e == nullptr || mistakes.has_errors()) {
        return std::unexpected(Error{ErrorCode::InvalidArgument, first_error(mistakes, names_)});
    }
    set(variable, hcl::evaluate(*e, context_, diagnostics_), std::move(origin), e->range);
    return {};
}

Result<void> Variables::take_file(
    const NamedText& file, std::optional<Undeclared> undeclared, std::vector<std::string>& warnings
) {
    hcl::Diagnostics mistakes;
    const std::uint32_t number = names_.add(file.name);
    documents_.push_back(hcl::read_document(file.text, number, names_, mistakes));
    if (mistakes.has_errors()) {
        return std::unexpected(Error{ErrorCode::InvalidArgument, first_error(mistakes, names_)});
    }
    const hcl::BodyContent content = documents_.back()->view().read({}, context_, mistakes, made_);
    for (const BodyBlock& b : content.blocks) {
        mistakes.error(
            fmt::format("Unexpected \"{}\" block", b.type),
            "Blocks are not allowed here.",
            b.type_range
        );
    }
    for (const BodyAttribute& a : content.attributes) {
        Variable* variable = find(a.name);
        if (variable != nullptr) {
            set(*variable, a.constant(context_, mistakes), "varfile", whole_range(a));
        } else if (undeclared == Undeclared::Refuse) {
            mistakes.error(
                "Undefined variable",
                fmt::format(
                    "A \"{0}\" variable was set but was not declared as an input variable. To "
                    "declare variable \"{0}\", place this block in the job file:\n\nvariable "
                    "\"{0}\" {{}}",
                    a.name
                ),
                a.name_range
            );
        } else if (undeclared) {
            warnings.push_back(
                fmt::format("variable \"{}\" in {} is not declared", a.name, file.name)
            );
        }
    }
    if (mistakes.has_errors()) {
        return std::unexpected(Error{ErrorCode::InvalidArgument, all_errors(mistakes, names_)});
    }
    return {};
}

Result<void> Variables::take_values(const ParseInput& input, std::vector<std::string>& warnings) {
    constexpr std::string_view kPrefix = "NOMAD_VAR_";
    for (const auto& [key, text] : input.environment) {
        if (!key.starts_with(kPrefix)) {
            continue;
        }
        const std::string name = key.substr(kPrefix.size());
        if (Variable* variable = find(name)) {
            NL_TRY_VOID(take_text(name, text, "env", *variable));
        }
    }
    if (!input.variables_content.empty()) {
        const auto taken =
            take_file({input.filename, input.variables_content}, std::nullopt, warnings);
        if (!taken) {
            return std::unexpected(Error{
                ErrorCode::InvalidArgument, "unable to parse var content: " + taken.error().message
            });
        }
    }
    for (const NamedText& file : input.variable_files) {
        NL_TRY_VOID(take_file(file, input.undeclared, warnings));
    }
    for (const auto& [name, text] : input.variable_flags) {
        Variable* variable = find(name);
        if (variable != nullptr) {
            NL_TRY_VOID(take_text(name, text, "cmd", *variable));
            continue;
        }
        if (input.undeclared == Undeclared::Refuse) {
            return fail(
                ErrorCode::InvalidArgument,
                "Undefined -var variable; A \"{0}\" variable was passed in the command line but "
                "was not found in known variables. To declare variable \"{0}\", place this block "
                "in the job file: variable \"{0}\" {{}}",
                name
            );
        }
        warnings.push_back(fmt::format("variable \"{}\" passed with -var is not declared", name));
    }
    return {};
}

Value Variables::values() {
    Value::Attributes all;
    for (Variable& variable : variables_) {
        if (!variable.value) {
            diagnostics_.error(
                fmt::format("Unset variable \"{}\"", variable.name),
                "A used variable must be set or have a default value.",
                variable.range
            );
            all.emplace(variable.name, Value::unknown(variable.type.value_or(hcl::Type{})));
            continue;
        }
        all.emplace(variable.name, *variable.value);
        if (!variable.value->is_known()) {
            continue;
        }
        for (const Rule& rule : variable.rules) {
            hcl::Scope scope;
            scope.variables.emplace("var", Value::object({{variable.name, *variable.value}}));
            const Value result = rule.condition.evaluate(context_.in(scope), diagnostics_);
            if (result.is_unknown()) {
                continue;
            }
            const auto holds = convert(result, Kind::Bool);
            if (!holds || holds->is_null()) {
                diagnostics_.error(
                    "Invalid variable validation result",
                    holds ? "Validation condition expression must return either true or false, "
                            "not null."
                          : fmt::format(
                                "Invalid validation condition result value: {}.",
                                holds.error().message
                            ),
                    whole_range(rule.condition)
                );
            } else if (!holds->as_bool()) {
                diagnostics_.error(
                    fmt::format("Invalid value for {} variable", variable.origin),
                    fmt::format(
                        "{}\n\nThis was checked by the validation rule at {}.",
                        rule.message,
                        to_string(rule.range, names_)
                    ),
                    variable.value_range
                );
            }
        }
    }
    return Value::object(std::move(all));
}

std::vector<Variables::Dependency> Variables::dependencies_of(const Local& local) {
    std::vector<Dependency> out;
    // In JSON the references are inside templates, so a local sees those evaluated before it.
    const bool is_json = local.attribute.expression() == nullptr;
    bool whole = is_json && local.attribute.has_template();
    std::vector<const hcl::Expr*> references;
    if (!is_json) {
        collect_references(*local.attribute.expression(), references);
    }
    for (const hcl::Expr* e : references) {
        if (e->name != "local") {
            continue;
        }
        if (e->steps.empty() ||
            (!e->steps[0].is_attribute && e->steps[0].key.kind() != Kind::String)) {
            // `local[x]`: any of them may be meant.
            whole = true;
            continue;
        }
        const hcl::Step& step = e->steps[0];
        const auto other = locals_.find(step.is_attribute ? step.name : step.key.as_string());
        if (other != locals_.end()) {
            out.push_back({&*other, &step.range});
        }
    }
    if (whole) {
        for (auto& other : locals_) {
            const Local::State state = other.second.state;
            if (is_json ? state == Local::State::Done : state != Local::State::Working) {
                out.push_back({&other, nullptr});
                context_.budget().spend(1 + other.first.size() / hcl::kBytesPerStep);
            }
        }
    }
    return out;
}

void Variables::work_out(Locals::value_type& first, const hcl::EvalContext& context) {
    // A chain of locals can be as long as the file allows, so the stack is explicit.
    struct Frame {
        Local* local;
        std::vector<Dependency> dependencies;
        std::size_t next{0};
    };
    std::vector<Frame> stack;
    const auto visit = [&](const Dependency& dependency) {
        Local& local = dependency.local->second;
        if (local.state == Local::State::Waiting) {
            local.state = Local::State::Working;
            stack.push_back({&local, dependencies_of(local)});
            context.budget().report_exhaustion(diagnostics_, local.attribute.value_range);
        } else if (local.state == Local::State::Working) {
            diagnostics_.error(
                "Circular reference",
                fmt::format("The value of local.{} depends on itself.", dependency.local->first),
                dependency.referred != nullptr ? *dependency.referred : local.attribute.value_range
            );
            local.value = Value::unknown();
        }
    };
    visit({&first, nullptr});
    while (!stack.empty() && !context.budget().exhausted()) {
        Frame& top = stack.back();
        if (top.next < top.dependencies.size()) {
            visit(top.dependencies[top.next++]);
            continue;
        }
        Value::Attributes needed;
        for (const Dependency& dependency : top.dependencies) {
            needed.insert_or_assign(dependency.local->first, dependency.local->second.value);
        }
        hcl::Scope scope{.parent = context.scope};
        scope.variables.emplace("local", Value::object(std::move(needed)));
        top.local->value = top.local->attribute.evaluate(context.in(scope), diagnostics_);
        top.local->state = Local::State::Done;
        stack.pop_back();
    }
}

Value Variables::locals(const hcl::EvalContext& context) {
    Value::Attributes all;
    for (auto& local : locals_) {
        if (context.budget().exhausted()) {
            return Value::unknown();
        }
        work_out(local, context);
        all.insert_or_assign(local.first, local.second.value);
    }
    return Value::object(std::move(all));
}

}  // namespace nl::jobspec
