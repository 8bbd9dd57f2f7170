#pragma once
// The Go text templates that `-t` takes, over JSON values (expr/template/template.h). Field names
// are those of the JSON answers. A field that is not there prints "<no value>", as a missing map
// key does in Go.

#include "base/error.h"
#include "expr/dyn.h"

#include <string>
#include <string_view>

namespace nl::cli {

/// Errors: InvalidArgument, naming what cannot be read or evaluated.
Result<std::string> expand_template(std::string_view form, const expr::Dyn& value);

}  // namespace nl::cli
