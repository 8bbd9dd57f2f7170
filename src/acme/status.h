#pragma once
// What users are told of the certificates of published names. Pure.

#include "acme/ledger.h"

#include <string>
#include <vector>

namespace nl::acme {

struct NameStatus {
    std::string name{};
    /// "valid", "ordering", "waiting" or "own".
    std::string state{};
    std::string authority{};
    WallTime not_after{};
    WallTime renew_at{};
    /// That have failed since the last certificate.
    std::int64_t attempts{};
    WallTime next_attempt{};
    std::string problem{};
};

NameStatus status_of(const Ledger& ledger, const std::string& name, WallTime now);

/// A list for the API, sorted: what services of `ns` publish; without `ns` all names, also those
/// that only have a certificate left. With `only`, no other name.
Value status_list(const Ledger& ledger, std::string_view ns, std::string_view only, WallTime now);

}  // namespace nl::acme
