#pragma once
// Keeps a site's password and address filter from disappearing unnoticed.

#include "model/job/job.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::release {

struct Protection {
    std::vector<std::string> basic_auth{};
    std::vector<std::string> allow_ips{};
    NL_FIELDS(Protection, (1, basic_auth), (2, allow_ips))

    bool empty() const { return basic_auth.empty() && allow_ips.empty(); }
};

/// Returns that of the first `publish` block that has any; nothing if the job has no site, as while
/// that is paused.
std::optional<Protection> protection_of(const model::Job& job);

/// Returns true if a generated job file has a `publish` block.
bool has_site(std::string_view text);

/// Adds the lines to the `publish` block of a generated job file, if it has one.
std::string with_protection(std::string text, const Protection& protection);

/// Returns a warning for each protection that `next` drops while it still publishes a site.
std::vector<std::string> name_lost_protection(const model::Job& running, const model::Job& next);

}  // namespace nl::release
