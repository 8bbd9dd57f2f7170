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

/// These three check the budget before they do the work.
std::string join_texts(std::string_view separator, const DynList& items);
/// An empty `from` is not replaced.
std::string replace_text(std::string_view text, std::string_view from, std::string_view to);
std::string_view trim_text(std::string_view text, std::string_view cutset);

/// Fails if storing `value` in `object` would make a cycle, which could be neither printed nor
/// freed.
Result<void> refuse_cycle(const DynObject& object, const Dyn& value);

}  // namespace nl::expr
