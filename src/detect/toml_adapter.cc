#include "detect/toml_adapter.h"

#include "base/strings.h"

#include <algorithm>

// Some malformed input trips the library's assertions just before the check that reports it. With
// NDEBUG, they would become assumptions for the optimizer.
#pragma push_macro("NDEBUG")
#undef NDEBUG
// NOLINTBEGIN(cppcoreguidelines-macro-usage): the library's configuration
#define TOML_ASSERT(expression) static_cast<void>(0)
#define TOML_EXCEPTIONS 0
#define TOML_ENABLE_FORMATTERS 0
#define TOML_MAX_NESTED_VALUES 16
// Cargo and uv accept TOML 1.1.
#define TOML_ENABLE_UNRELEASED_FEATURES 1
// NOLINTEND(cppcoreguidelines-macro-usage)
#include <toml++/toml.h>
#pragma pop_macro("NDEBUG")

namespace nl::detect {
namespace {

constexpr int kTomlDepthMax = 32;
/// Each part of a dotted key is a level of recursion in the library, which does not limit them.
constexpr std::ptrdiff_t kDotsPerLineMax = 400;

// NOLINTNEXTLINE(misc-no-recursion): bounded by kTomlDepthMax
Result<Value> value_of_toml(const toml::node& node, int depth) {
    if (depth > kTomlDepthMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "line {}: tables are nested more than {} levels deep",
            node.source().begin.line,
            kTomlDepthMax
        );
    }
    if (const toml::table* table = node.as_table()) {
        Value::Map out;
        for (const auto& [key, member] : *table) {
            NL_TRY(out[std::string(key.str())], value_of_toml(member, depth + 1));
        }
        return out;
    }
    if (const toml::array* array = node.as_array()) {
        Value::List out;
        for (const toml::node& element : *array) {
            NL_TRY(out.emplace_back(), value_of_toml(element, depth + 1));
        }
        return out;
    }
    return node.is_string()           ? Value(node.as_string()->get())
           : node.is_integer()        ? Value(node.as_integer()->get())
           : node.is_floating_point() ? Value(node.as_floating_point()->get())
           : node.is_boolean()        ? Value(node.as_boolean()->get())
                                      : Value();
}

}  // namespace

Result<Value> parse_toml(std::string_view text) {
    std::size_t number = 0;
    for (const std::string_view line : strings::split(text, "\n")) {
        ++number;
        if (std::ranges::count(line, '.') > kDotsPerLineMax) {
            return fail(
                ErrorCode::InvalidArgument,
                "line {}: more than {} dots; split the line",
                number,
                kDotsPerLineMax
            );
        }
    }
    const toml::parse_result parsed = toml::parse(text);
    if (!parsed) {
        return fail(
            ErrorCode::InvalidArgument,
            "line {}: {}",
            parsed.error().source().begin.line,
            parsed.error().description()
        );
    }
    return value_of_toml(parsed.table(), 0);
}

}  // namespace nl::detect
