#pragma once
// The templates of generated files, in which @name@ is a placeholder.

#include "base/value.h"

#include <string>
#include <string_view>

namespace nl::detect {

/// Returns the contents of a file in templates/. The build generates this function.
std::string_view template_text(std::string_view name);
/// Replaces each @name@ that `values` defines, and drops lines that become blank as a result.
std::string fill_placeholders(std::string_view text, const StringMap& values);

}  // namespace nl::detect
