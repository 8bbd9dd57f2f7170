#pragma once
// Variables in a compose file's text, in all the forms of the specification: $NAME, ${NAME},
// ${NAME:-word}, ${NAME-word}, ${NAME:?message}, ${NAME?message}, ${NAME:+word}, ${NAME+word}; `$$`
// is a dollar sign, and so is one that begins no name. Words may hold variables themselves.

#include "base/error.h"

#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace nl::compose {

/// A variable's value; nothing where it is not set.
using Lookup = std::function<std::optional<std::string>(std::string_view name)>;

/// `on_unset` is told the variables that are not set and have no word for that case: they are
/// empty. Errors: InvalidArgument (a form that is none), NotFound (a `?` whose variable is
/// missing), TooLarge.
Result<std::string> interpolate(
    std::string_view text,
    const Lookup& lookup,
    const std::function<void(std::string_view name)>& on_unset
);

}  // namespace nl::compose
