#pragma once
// Filter expressions of list endpoints: `Status == "ready" and Meta.rack in ["a"]`-like conditions
// on an object seen as a free-form value with its JSON names. Parsing and evaluating are bounded.
// Nothing equals a key that its map lacks: `Meta.x == ""` is false without x, `Meta.x != ""` true.
// Source: go-bexpr's grammar.

#include "base/error.h"
#include "base/value.h"

#include <cstddef>
#include <memory>
#include <string_view>

namespace nl::expr {

/// Longest expression and deepest nesting that are read.
inline constexpr std::size_t kMaxFilterBytes = 16 << 10;
inline constexpr int kMaxFilterDepth = 64;
/// Conditions, list items and pieces of text that are examined for one object.
inline constexpr std::size_t kMaxFilterSteps = 250'000;
/// Instructions of all regular expressions in one filter.
inline constexpr std::size_t kMaxFilterRegexSize = 500'000;

struct FilterNode;

class Filter {
public:
    /// Matches everything.
    Filter() = default;
    /// "" matches everything. Errors: InvalidArgument, `line:column (offset): ...`.
    static Result<Filter> parse(std::string_view text);

    /// Errors: InvalidArgument, for a literal that is none of the value's type, or an operation
    /// that the value does not have, or more than kMaxFilterSteps.
    Result<bool> matches(const Value& object) const;
    bool matches_all() const { return root_ == nullptr; }

private:
    std::shared_ptr<const FilterNode> root_;
};

}  // namespace nl::expr
