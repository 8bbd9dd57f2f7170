#pragma once
// The rules of routes (api/access/access.h describes them): whether a caller fits one, and what is
// missing otherwise. Internal to access.cc.

#include "api/access/access.h"

#include <string>
#include <string_view>

namespace nl::api {

enum class Verdict : unsigned char {
    No,
    Yes,
    /// The object that the path names exists, but the caller may not know of it.
    Hidden,
};

Verdict check_rule(
    std::string_view rule,
    const Request& request,
    const PathValues& path,
    const Context& context,
    const Caller& caller
);

/// What a caller who does not fit the rule lacks, such as `the capability read-logs in namespace
/// "prod"`. Tells nothing of objects that the caller may not see.
std::string rule_needs(
    std::string_view rule,
    const Request& request,
    const PathValues& path,
    const Context& context,
    const Caller& caller
);

/// "submit-job or register-job".
std::string capability_names(policy::CapabilitySet any_of);
/// `namespace "prod"`.
std::string place_of(std::string_view ns);

}  // namespace nl::api
