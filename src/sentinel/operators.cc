// Operators, and the run's memory management.
#include "base/search.h"
#include "sentinel/internal/machine.h"

#include <algorithm>
#include <cmath>

namespace nl::sentinel {
namespace {

/// Bytes that are compared in one step, and instructions that a regular expression runs in one.
constexpr std::size_t kBytesPerStep = 64;
constexpr std::size_t kInstructionsPerStep = 128;

std::optional<double> number(const Datum& d) {
    if (const std::int64_t* integer = as<std::int64_t>(d)) {
        return static_cast<double>(*integer);
    }
    const double* real = as<double>(d);
    return real != nullptr ? std::optional(*real) : std::nullopt;
}

/// Integer overflow wraps around, as the language specifies.
std::int64_t integer_result(Op op, std::int64_t a, std::int64_t b) {
    const auto x = static_cast<std::uint64_t>(a);
    const auto y = static_cast<std::uint64_t>(b);
    switch (op) {
        case Op::Add:
            return static_cast<std::int64_t>(x + y);
        case Op::Subtract:
            return static_cast<std::int64_t>(x - y);
        case Op::Multiply:
            return static_cast<std::int64_t>(x * y);
        case Op::Divide:
            return b == -1 ? static_cast<std::int64_t>(0 - x) : a / b;
        default:
            return b == -1 ? 0 : a % b;
    }
}

double real_result(Op op, double a, double b) {
    switch (op) {
        case Op::Add:
            return a + b;
        case Op::Subtract:
            return a - b;
        case Op::Multiply:
            return a * b;
        case Op::Divide:
            return a / b;
        default:
            return std::fmod(a, b);
    }
}

}  // namespace

// ---- errors, budgets and allocation

Datum Machine::fail(Pos at, std::string_view text) {
    if (!failure_) {
        failure_ = located(program_.name, at, text);
    }
    return {};
}

Datum Machine::missing(Pos at, std::string_view why, const Expr* expr, const Datum& from) {
    reserve(sizeof(Missing));
    return Undefined{&missing_.emplace_back(Missing{at, why, expr, from})};
}

bool Machine::spend(std::uint64_t steps) {
    steps_ += steps;
    if (steps_ > kStepsMax) {
        fail(
            where_,
            fmt::format(
                "the policy exceeded the limit of {} evaluation steps for this input", kStepsMax
            )
        );
    }
    return !failed();
}

bool Machine::scan(const Datum& value) {
    constexpr std::size_t kScannedBytesAStep = 512;
    const std::string* text = text_of(value);
    return spend(text != nullptr ? text->size() / kScannedBytesAStep : 0);
}

bool Machine::reserve(std::size_t bytes) {
    bytes_ += bytes;
    if (bytes_ > kMemoryBytesMax) {
        fail(
            where_, fmt::format("the policy exceeded the memory limit of {} bytes", kMemoryBytesMax)
        );
    }
    return !failed();
}

Datum Machine::text(std::string value) {
    if (!reserve(value.size() + sizeof(std::string)) || !spend(value.size() / kBytesPerStep)) {
        return {};
    }
    return static_cast<const std::string*>(&texts_.emplace_back(std::move(value)));
}

List* Machine::list() {
    reserve(sizeof(List));
    return &lists_.emplace_back();
}

Map* Machine::map() {
    reserve(sizeof(Map));
    return &maps_.emplace_back();
}

void Machine::append(List& list, const Datum& item) {
    if (reserve(sizeof(Datum)) && spend(1)) {
        list.items.push_back(item);
    }
}

void Machine::put(Map& map, const Datum& key, const Datum& item) {
    constexpr std::size_t kNodeBytes = 2 * sizeof(Datum) + 32;
    if (reserve(kNodeBytes) && spend(1) && scan(key)) {
        map.items.insert_or_assign(key, item);
    }
}

bool Machine::is_key(const Datum& d) {
    const double* real = as<double>(d);
    return as<bool>(d) != nullptr || as<std::int64_t>(d) != nullptr || text_of(d) != nullptr ||
           (real != nullptr && !std::isnan(*real));
}

Datum Machine::of_plain(const Value& value) {
    if (const bool* v = value.as_bool()) {
        return *v;
    }
    if (const std::int64_t* v = value.as_int()) {
        return *v;
    }
    if (const double* v = value.as_double()) {
        return *v;
    }
    if (const std::string* v = value.as_string()) {
        return v;
    }
    // The caller has already limited the input's size.
    if (const Value::List* v = value.as_list()) {
        List* out = &lists_.emplace_back();
        for (const Value& one : *v) {
            out->items.push_back(of_plain(one));
        }
        return out;
    }
    if (const Value::Map* v = value.as_map()) {
        Map* out = &maps_.emplace_back();
        for (const auto& [key, one] : *v) {
            out->items.insert_or_assign(&key, of_plain(one));
        }
        return out;
    }
    return Null{};
}

// ---- operators

bool Machine::equal(Pos at, const Datum& a, const Datum& b) {
    const DepthGuard deeper(*this, at);
    if (!spend(1)) {
        return false;
    }
    const auto x = number(a);
    const auto y = number(b);
    if (x || y) {
        const std::int64_t* integer = as<std::int64_t>(a);
        const std::int64_t* other = as<std::int64_t>(b);
        return integer != nullptr && other != nullptr ? *integer == *other : x == y;
    }
    if (const std::string* text = text_of(a)) {
        const std::string* other = text_of(b);
        return other != nullptr && spend(text->size() / kBytesPerStep) && *text == *other;
    }
    if (const List* list = list_of(a)) {
        const List* other = list_of(b);
        return other != nullptr && list->items.size() == other->items.size() &&
               std::ranges::equal(list->items, other->items, [&](const Datum& l, const Datum& r) {
                   return equal(at, l, r);
               });
    }
    if (const Map* map = map_of(a)) {
        const Map* other = map_of(b);
        return other != nullptr && map->items.size() == other->items.size() &&
               std::ranges::equal(map->items, other->items, [&](const auto& l, const auto& r) {
                   return equal(at, l.first, r.first) && equal(at, l.second, r.second);
               });
    }
    const bool* flag = as<bool>(a);
    const bool* other = as<bool>(b);
    return flag != nullptr && other != nullptr ? *flag == *other
                                               : as<Null>(a) != nullptr && as<Null>(b) != nullptr;
}

Datum Machine::binary(Pos at, Op op, const Datum& a, const Datum& b) {
    if (is_undefined(a) || is_undefined(b) || failed()) {
        return is_undefined(a) ? a : b;
    }
    switch (op) {
        case Op::Equal:
            return equal(at, a, b);
        case Op::NotEqual:
            return !equal(at, a, b);
        case Op::Less:
        case Op::LessEqual:
        case Op::Greater:
        case Op::GreaterEqual:
            return ordered(at, op, a, b);
        case Op::In:
        case Op::NotIn:
        case Op::Contains:
        case Op::NotContains:
        case Op::Matches:
        case Op::NotMatches: {
            const Datum found = op == Op::Matches || op == Op::NotMatches ? matches(at, a, b)
                                : op == Op::In || op == Op::NotIn         ? contains(at, b, a)
                                                                          : contains(at, a, b);
            const bool* is = as<bool>(found);
            const bool negated = op == Op::NotIn || op == Op::NotContains || op == Op::NotMatches;
            return is == nullptr ? found : Datum(*is != negated);
        }
        default:
            return arithmetic(at, op, a, b);
    }
}

Datum Machine::ordered(Pos at, Op op, const Datum& a, const Datum& b) {
    int order = 0;
    const std::int64_t* left = as<std::int64_t>(a);
    const std::int64_t* right = as<std::int64_t>(b);
    if (left != nullptr && right != nullptr) {
        order = *left < *right ? -1 : *left > *right ? 1 : 0;
    } else if (number(a) && number(b)) {
        const double x = *number(a);
        const double y = *number(b);
        if (std::isnan(x) || std::isnan(y)) {
            return false;
        }
        order = x < y ? -1 : x > y ? 1 : 0;
    } else if (text_of(a) != nullptr && text_of(b) != nullptr) {
        spend(text_of(a)->size() / kBytesPerStep);
        order = text_of(a)->compare(*text_of(b));
    } else {
        return missing(at, "only two numbers or two strings can be ordered");
    }
    switch (op) {
        case Op::Less:
            return order < 0;
        case Op::LessEqual:
            return order <= 0;
        case Op::Greater:
            return order > 0;
        default:
            return order >= 0;
    }
}

Datum Machine::contains(Pos at, const Datum& collection, const Datum& item) {
    if (const List* list = list_of(collection)) {
        Datum undefined = false;
        for (const Datum& one : list->items) {
            if (is_undefined(one)) {
                spend(1);
                undefined = one;
            } else if (equal(at, one, item)) {
                return true;
            }
        }
        return undefined;
    }
    if (const Map* map = map_of(collection)) {
        return is_key(item) && scan(item) && map->items.contains(item);
    }
    const std::string* text = text_of(collection);
    if (text == nullptr) {
        return fail(
            at,
            fmt::format(
                "\"contains\" and \"in\" require a list, map or string, got {}", kind_of(collection)
            )
        );
    }
    const std::string* part = text_of(item);
    if (part == nullptr) {
        return fail(
            at, fmt::format("a string can only be searched for a string, got {}", kind_of(item))
        );
    }
    return spend(text->size() / kBytesPerStep) && strings::find(*text, *part) != std::string::npos;
}

Datum Machine::matches(Pos at, const Datum& text, const Datum& pattern) {
    if (text_of(text) == nullptr || text_of(pattern) == nullptr) {
        return fail(
            at,
            fmt::format(
                "\"matches\" requires two strings, got {} and {}", kind_of(text), kind_of(pattern)
            )
        );
    }
    scan(pattern);
    auto found = patterns_.find(*text_of(pattern));
    if (found == patterns_.end()) {
        if (patterns_.size() == kPatternsMax) {
            return fail(
                at, fmt::format("the policy uses more than {} regular expressions", kPatternsMax)
            );
        }
        auto compiled = expr::FilterRegex::compile(*text_of(pattern));
        if (!compiled) {
            return fail(at, compiled.error().message);
        }
        found = patterns_.emplace(*text_of(pattern), std::move(*compiled)).first;
    }
    const expr::FilterRegex& regex = found->second;
    if (!spend(text_of(text)->size() * regex.size() / kInstructionsPerStep)) {
        return {};
    }
    return regex.found_in(*text_of(text));
}

Datum Machine::arithmetic(Pos at, Op op, const Datum& a, const Datum& b) {
    const std::int64_t* left = as<std::int64_t>(a);
    const std::int64_t* right = as<std::int64_t>(b);
    if (left != nullptr && right != nullptr) {
        if (*right == 0 && (op == Op::Divide || op == Op::Remainder)) {
            return fail(at, "division by zero");
        }
        return integer_result(op, *left, *right);
    }
    if (number(a) && number(b)) {
        return real_result(op, *number(a), *number(b));
    }
    if (op == Op::Add && text_of(a) != nullptr && text_of(b) != nullptr) {
        return reserve(text_of(a)->size() + text_of(b)->size()) ? text(*text_of(a) + *text_of(b))
                                                                : Datum();
    }
    if (op == Op::Add && list_of(a) != nullptr && list_of(b) != nullptr) {
        List* out = list();
        for (const List* from : {list_of(a), list_of(b)}) {
            for (std::size_t i = 0; i < from->items.size() && !failed(); ++i) {
                append(*out, from->items[i]);
            }
        }
        return out;
    }
    return fail(
        at,
        fmt::format(
            "{} and {} cannot be combined; string(), int() and float() convert values",
            kind_of(a),
            kind_of(b)
        )
    );
}

Datum Machine::tested(Pos at, Op op, const Datum& value) {
    if (op == Op::IsDefined || op == Op::IsNotDefined) {
        return is_undefined(value) != (op == Op::IsDefined);
    }
    if (is_undefined(value)) {
        return value;
    }
    std::size_t length = 0;
    if (const std::string* text = text_of(value)) {
        length = text->size();
    } else if (const List* list = list_of(value)) {
        length = list->items.size();
    } else if (const Map* map = map_of(value)) {
        length = map->items.size();
    } else if (as<Null>(value) != nullptr) {
        return missing(at, "null cannot be tested for emptiness; use \"is null\"");
    } else {
        return fail(at, fmt::format("{} cannot be empty", kind_of(value)));
    }
    return (length == 0) == (op == Op::IsEmpty);
}

}  // namespace nl::sentinel
