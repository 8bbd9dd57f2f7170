#pragma once
// Keeps a site's password and address filter from disappearing unnoticed. Jobs are in the API's
// form.

#include "base/value.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::release {

struct Protection {
    std::vector<std::string> basic_auth{};
    std::vector<std::string> allow_ips{};

    bool empty() const { return basic_auth.empty() && allow_ips.empty(); }
};

/// Returns that of the first `publish` block that has any, in the newest version with a site. The
/// current version lacks one while the site is paused.
Protection last_protection(const Value::List& versions);

/// Returns true if a generated job file has a `publish` block.
bool has_site(std::string_view text);

/// Adds the lines to the `publish` block of a generated job file, if it has one.
std::string with_protection(std::string text, const Protection& protection);

/// Returns a warning for each protection that `next` drops while it still publishes a site.
std::vector<std::string> name_lost_protection(const Value& running, const Value& next);

}  // namespace nl::release
