#pragma once
// The variables in which everything about ordered certificates is kept, and the one from which
// publishing nodes answer challenges. Pure.

#include "base/value.h"

#include <string>
#include <string_view>

namespace nl::acme {

inline constexpr std::string_view kVariablesNamespace = "default";
inline constexpr std::string_view kSettingsPath = "nomad/publishing";
inline constexpr std::string_view kAccountPath = "nomad/publishing/account";
inline constexpr std::string_view kRecordsPrefix = "nomad/publishing/names/";
inline constexpr std::string_view kCertificatesPrefix = "certificates/";
inline constexpr std::string_view kAnswersPath = "certificates/acme";

/// "_" stands for a dot and "~" for a star; a name that is too long for a path is hashed.
std::string record_path(std::string_view name);
std::string certificate_path(std::string_view name);

/// Whether the leader wrote it. Any other variable is the user's and is never touched.
bool is_managed(const StringMap& items);
StringMap certificate_items(std::string certificate, std::string key);

struct Answers {
    /// Of the account's key (RFC 7638).
    std::string thumbprint{};
    /// For TLS-ALPN-01: digests of key authorizations in hexadecimal, by name.
    StringMap digests{};

    friend bool operator==(const Answers&, const Answers&) = default;
};
Answers read_answers(const StringMap& items);
StringMap items_of(const Answers& answers);

}  // namespace nl::acme
