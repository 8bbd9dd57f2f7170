#pragma once
// The answers of the API as Nomad's command line holds them: in structs, where a field that an
// answer leaves out still has a value (0, "", null) and one that there is not is a mistake. What
// -json and -t print has to be the same for the scripts that read it. -json leaves out what those
// structs do not have, except for this program's additions.

#include "base/value.h"
#include "expr/dyn.h"

#include <string_view>

namespace nl::cli {

/// `shape` names a struct of answer_shapes(): "Job", "[]Job" for a list, "{}Job" for a map.
Value shaped(const Value& answer, std::string_view shape);

/// An answer as -json prints it, with those of the structs' fields that it has: in their order,
/// this program's additions after them.
std::string shaped_json(const Value& answer, std::string_view shape, int spaces = 4);

/// As shaped(), for a template: structs, maps and lists behave as Go's.
expr::Dyn shaped_for_template(const Value& answer, std::string_view shape);

/// The table: a struct and its fields, "Name=json:kind"; what kinds there are is in
/// tools/answer_shapes.
std::string_view answer_shapes();

}  // namespace nl::cli
