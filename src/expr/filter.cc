#include "expr/filter.h"

#include "base/search.h"
#include "expr/filter_fields.h"
#include "expr/filter_node.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>

namespace nl::expr {
namespace {

struct Binding {
    std::string_view name;
    const Value* value;
};

/// The state of matching one object.
struct Bindings : std::vector<Binding> {
    /// Nested `any` and `all` multiply the work.
    std::size_t steps{0};

    Result<void> spend(std::size_t more) {
        steps += more;
        if (steps > kMaxFilterSteps) {
            return fail(
                ErrorCode::InvalidArgument,
                "the filter takes more than {} steps for one object; use fewer nested \"any\" and "
                "\"all\" expressions",
                kMaxFilterSteps
            );
        }
        return {};
    }
};

constexpr std::size_t kBytesPerFilterStep = 256;

/// Returns the steps that matching takes beyond the first.
std::size_t match_cost(const FilterNode& node, const Value& value) {
    const std::size_t literal = node.literal.size() / kBytesPerFilterStep;
    if (const std::string* text = value.as_string()) {
        const std::size_t passes = node.op == Operator::Matches ? 1 + node.regex->size() / 16
                                   : node.op == Operator::In    ? 1
                                                                : 0;
        return literal + text->size() * passes / kBytesPerFilterStep;
    }
    const bool scans_list = node.op == Operator::In && value.as_list() != nullptr;
    return scans_list ? value.as_list()->size() * (1 + literal) / 4 : literal;
}

const Value* step(const Value& from, const std::string& name) {
    if (const auto* map = from.as_map()) {
        const auto found = map->find(name);
        return found == map->end() ? nullptr : &found->second;
    }
    if (const auto* list = from.as_list()) {
        std::size_t index = 0;
        const auto [end, failed] = std::from_chars(name.data(), name.data() + name.size(), index);
        const bool whole = failed == std::errc() && end == name.data() + name.size();
        return whole && index < list->size() ? &(*list)[index] : nullptr;
    }
    return nullptr;
}

const Value* resolve(const Selector& selector, const Value& object, const Bindings& bindings) {
    const Value* at = &object;
    std::size_t first = 0;
    const auto bound = std::find_if(bindings.rbegin(), bindings.rend(), [&](const Binding& b) {
        return b.name == selector.front();
    });
    if (bound != bindings.rend()) {
        at = bound->value;
        first = 1;
    }
    for (std::size_t i = first; i < selector.size() && at != nullptr; ++i) {
        at = step(*at, selector[i]);
    }
    return at != nullptr && at->is_null() ? nullptr : at;
}

Error not_a(std::string_view parser, const std::string& literal) {
    return {
        ErrorCode::InvalidArgument,
        fmt::format(
            "error getting match value in expression: strconv.{}: parsing \"{}\": invalid syntax",
            parser,
            literal
        )
    };
}

/// As Go's ParseInt with base 0: "50", "-0x32", "0b1", "0o7", "07".
std::optional<std::int64_t> integer_of(std::string_view text) {
    const bool negative = text.starts_with('-');
    if (negative || text.starts_with('+')) {
        text.remove_prefix(1);
    }
    int base = 10;
    if (text.size() > 1 && text[0] == '0') {
        const char mark = static_cast<char>(text[1] | 0x20);
        base = mark == 'x' ? 16 : mark == 'b' ? 2 : 8;
        text.remove_prefix(mark == 'x' || mark == 'b' || mark == 'o' ? 2 : 1);
    }
    std::uint64_t out = 0;
    const auto [end, failed] = std::from_chars(text.data(), text.data() + text.size(), out, base);
    constexpr std::uint64_t kLowest = std::uint64_t{1} << 63U;
    if (failed != std::errc() || end != text.data() + text.size() || text.empty() ||
        out > kLowest || (out == kLowest && !negative)) {
        return {};
    }
    return static_cast<std::int64_t>(negative ? 0 - out : out);
}

/// Go's ParseBool.
std::optional<bool> bool_of(std::string_view text) {
    for (const std::string_view yes : {"1", "t", "T", "true", "TRUE", "True"}) {
        if (text == yes) {
            return true;
        }
    }
    for (const std::string_view no : {"0", "f", "F", "false", "FALSE", "False"}) {
        if (text == no) {
            return false;
        }
    }
    return {};
}

/// The order of a value and a literal read as the value's type. Errors: InvalidArgument, if it
/// cannot be read so, or the value has no order.
Result<int> compare(const Value& value, const std::string& literal) {
    const auto order = [](const auto& a, const auto& b) { return a < b ? -1 : (b < a ? 1 : 0); };
    if (const auto* text = value.as_string()) {
        return order(*text, literal);
    }
    if (const auto* flag = value.as_bool()) {
        const auto other = bool_of(literal);
        return other ? Result<int>(order(*flag, *other))
                     : Result<int>(std::unexpected(not_a("ParseBool", literal)));
    }
    if (const auto* number = value.as_int()) {
        const auto other = integer_of(literal);
        return other ? Result<int>(order(*number, *other))
                     : Result<int>(std::unexpected(not_a("ParseInt", literal)));
    }
    if (const auto* number = value.as_double()) {
        double other = 0;
        const char* last = literal.data() + literal.size();
        const auto [end, failed] = std::from_chars(literal.data(), last, other);
        return failed == std::errc() && end == last
                   ? Result<int>(order(*number, other))
                   : Result<int>(std::unexpected(not_a("ParseFloat", literal)));
    }
    return fail(
        ErrorCode::InvalidArgument,
        "unable to find suitable primitive comparison function for matching"
    );
}

Error no_operation(std::string_view operation, const Value& value, const Selector& selector) {
    const std::string_view type = value.as_string() != nullptr   ? "string"
                                  : value.as_bool() != nullptr   ? "bool"
                                  : value.as_int() != nullptr    ? "int"
                                  : value.as_double() != nullptr ? "float64"
                                  : value.as_list() != nullptr   ? "slice"
                                                                 : "map";
    return {
        ErrorCode::InvalidArgument,
        fmt::format(
            "cannot perform {} operations on type {} for selector: \"{}\"",
            operation,
            type,
            fmt::join(selector, ".")
        )
    };
}

Result<bool> contains(const Value& value, const FilterNode& node) {
    if (const auto* text = value.as_string()) {
        return strings::find(*text, node.literal) != std::string::npos;
    }
    if (const auto* map = value.as_map()) {
        return map->find(node.literal) != map->end();
    }
    if (const auto* list = value.as_list()) {
        for (const Value& item : *list) {
            NL_TRY(const int order, compare(item, node.literal));
            if (order == 0) {
                return true;
            }
        }
        return false;
    }
    return std::unexpected(no_operation("in/contains", value, node.selector));
}

Result<bool> is_empty(const Value& value, const FilterNode& node) {
    if (const auto* text = value.as_string()) {
        return text->empty();
    }
    if (const auto* map = value.as_map()) {
        return map->empty();
    }
    if (const auto* list = value.as_list()) {
        return list->empty();
    }
    return std::unexpected(no_operation("is-empty", value, node.selector));
}

/// What a match gives for a value that is there.
Result<bool> match(const FilterNode& node, const Value& value) {
    if (node.op == Operator::In) {
        return contains(value, node);
    }
    if (node.op == Operator::Empty) {
        return is_empty(value, node);
    }
    if (node.op == Operator::Nil) {
        return value.as_map() != nullptr || value.as_list() != nullptr
                   ? Result<bool>(false)
                   : std::unexpected(no_operation("is-nil", value, node.selector));
    }
    if (node.op == Operator::Matches) {
        const std::string* text = value.as_string();
        return text != nullptr ? Result<bool>(node.regex->found_in(*text))
                               : std::unexpected(no_operation("matches", value, node.selector));
    }
    NL_TRY(const int order, compare(value, node.literal));
    return node.op == Operator::Equal       ? order == 0
           : node.op == Operator::Less      ? order < 0
           : node.op == Operator::LessEqual ? order <= 0
           : node.op == Operator::Greater   ? order > 0
                                            : order >= 0;
}

/// What a match gives where there is nothing: a key that its map lacks, or null. Nothing equals it,
/// it holds nothing, it is empty and nil. A field of the object itself that was left out has its
/// zero value.
bool match_nothing(const FilterNode& node, const Value& object) {
    const auto* map = object.as_map();
    const bool left_out = node.selector.size() == 1 && map != nullptr &&
                          map->find(node.selector.front()) == map->end();
    const std::string& literal = node.literal;
    return node.op == Operator::Empty || node.op == Operator::Nil ||
           (node.op == Operator::Equal && left_out &&
            (literal.empty() || literal == "0" || literal == "false"));
}

Result<bool> evaluate(const FilterNode& node, const Value& object, Bindings& bindings);

/// Whether the inner condition holds for one item with its names bound.
Result<bool> holds_for(
    const FilterNode& node, const Value& object, Bindings& bindings, Binding a, Binding b
) {
    const std::size_t depth = bindings.size();
    bindings.push_back(a);
    if (!node.second_name.empty()) {
        bindings.push_back(b);
    }
    Result<bool> result = evaluate(*node.left, object, bindings);
    bindings.resize(depth);
    return result;
}

Result<bool> evaluate_collection(const FilterNode& node, const Value& object, Bindings& bindings) {
    const bool any = node.op == Operator::Any;
    const Value* value = resolve(node.selector, object, bindings);
    if (value == nullptr) {
        return !any;
    }
    if (const auto* list = value->as_list()) {
        for (std::size_t i = 0; i < list->size(); ++i) {
            const Value index(static_cast<std::int64_t>(i));
            const Value* item = &(*list)[i];
            const Binding first{node.first_name, node.second_name.empty() ? item : &index};
            NL_TRY(
                const bool holds, holds_for(node, object, bindings, first, {node.second_name, item})
            );
            if (holds == any) {
                return any;
            }
        }
        return !any;
    }
    if (const auto* map = value->as_map()) {
        for (const auto& [key, item] : *map) {
            NL_TRY_VOID(bindings.spend(key.size() / kBytesPerFilterStep));
            const Value name(key);
            NL_TRY(
                const bool holds,
                holds_for(
                    node, object, bindings, {node.first_name, &name}, {node.second_name, &item}
                )
            );
            if (holds == any) {
                return any;
            }
        }
        return !any;
    }
    return fail(
        ErrorCode::InvalidArgument, "{} is not a list or a map", fmt::join(node.selector, ".")
    );
}

Result<bool> evaluate(const FilterNode& node, const Value& object, Bindings& bindings) {
    NL_TRY_VOID(bindings.spend(1));
    if (node.op == Operator::And || node.op == Operator::Or) {
        NL_TRY(const bool left, evaluate(*node.left, object, bindings));
        return left == (node.op == Operator::Or) ? Result<bool>(left)
                                                 : evaluate(*node.right, object, bindings);
    }
    if (node.op == Operator::Not) {
        NL_TRY(const bool inner, evaluate(*node.left, object, bindings));
        return !inner;
    }
    if (node.op == Operator::Any || node.op == Operator::All) {
        return evaluate_collection(node, object, bindings);
    }
    const Value* value = resolve(node.selector, object, bindings);
    if (value == nullptr) {
        return match_nothing(node, object);
    }
    NL_TRY_VOID(bindings.spend(match_cost(node, *value)));
    return match(node, *value);
}

/// `bound` are the names that any and all around the node give to items.
void collect_fields(
    const FilterNode& node, std::vector<std::string_view> bound, std::vector<std::string>& out
) {
    if (!node.selector.empty() && std::ranges::find(bound, node.selector.front()) == bound.end() &&
        std::ranges::find(out, node.selector.front()) == out.end()) {
        out.push_back(node.selector.front());
    }
    for (const std::string* name : {&node.first_name, &node.second_name}) {
        if (!name->empty()) {
            bound.emplace_back(*name);
        }
    }
    for (const auto* side : {&node.left, &node.right}) {
        if (*side) {
            collect_fields(**side, bound, out);
        }
    }
}

}  // namespace

Result<Filter> Filter::parse(std::string_view text) {
    Filter out;
    if (text.find_first_not_of(" \t\r\n") == std::string_view::npos) {
        return out;
    }
    if (text.size() > kMaxFilterBytes) {
        return fail(
            ErrorCode::InvalidArgument, "the expression is longer than {} bytes", kMaxFilterBytes
        );
    }
    NL_TRY(std::unique_ptr<FilterNode> root, parse_filter(text));
    out.root_ = std::shared_ptr<const FilterNode>(std::move(root));
    return out;
}

std::vector<std::string> filter_fields(std::string_view expression) {
    std::vector<std::string> out;
    if (expression.size() <= kMaxFilterBytes) {
        if (const auto root = parse_filter(expression)) {
            collect_fields(**root, {}, out);
        }
    }
    return out;
}

Result<bool> Filter::matches(const Value& object) const {
    if (root_ == nullptr) {
        return true;
    }
    Bindings bindings;
    return evaluate(*root_, object, bindings);
}

}  // namespace nl::expr
