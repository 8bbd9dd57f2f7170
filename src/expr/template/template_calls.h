#pragma once
// What the functions of templates share. Internal to template_*.cc.

#include "base/error.h"
#include "expr/dyn.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace nl::expr {

std::unexpected<Error> wrong(std::string message);
/// An argument as text; nil is "".
std::string str(const Dyn& value);
/// Into at most `most` parts, if that is above 0. An empty `by` parts all bytes.
DynList split_text(std::string_view by, std::string_view text, std::int64_t most = -1);

}  // namespace nl::expr
