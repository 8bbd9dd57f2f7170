#pragma once
// Lists what a template refers to, without rendering it.

#include "base/error.h"

#include <set>
#include <string>
#include <string_view>

namespace nl::expr {

struct TemplateReferences {
    /// The field paths that start at the dot, without it: "A.B" for `.A.B`.
    std::set<std::string> fields{};
    /// The functions and keywords.
    std::set<std::string> identifiers{};
};

/// Empty delimiters are Go's own. Errors: InvalidArgument if the text cannot be split into tokens.
Result<TemplateReferences> template_references(
    std::string_view text, const std::string& left, const std::string& right
);

}  // namespace nl::expr
