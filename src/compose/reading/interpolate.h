#pragma once
// Interpolates variables in all forms of the Compose specification: $NAME, ${NAME}, ${NAME:-word},
// ${NAME-word}, ${NAME:?message}, ${NAME?message}, ${NAME:+word}, ${NAME+word}. `$$` and a "$" that
// does not start a name are literal. References may be nested.

#include "base/error.h"

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace nl::compose {

/// Returns a variable's value, or nullopt if it is not set.
using Lookup = std::function<std::optional<std::string>(std::string_view name)>;

/// For each assignment "NAME=VALUE" whose value was interpolated, the variables that it used.
using Derivations = std::map<std::string, std::set<std::string>, std::less<>>;

/// Expands the variables in `text`. An unset variable without a default expands to an empty string
/// and is reported to `on_unset`. Errors: InvalidArgument (bad syntax), NotFound (a required
/// variable is missing), TooLarge.
Result<std::string> interpolate(
    std::string_view text,
    const Lookup& lookup,
    const std::function<void(std::string_view name)>& on_unset
);

}  // namespace nl::compose
