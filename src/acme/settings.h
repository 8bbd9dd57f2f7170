#pragma once
// What `operator publishing apply` says: the domain of applications, and from whom and how
// certificates are ordered. Pure.

#include "base/error.h"
#include "base/value.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::acme {

struct Authority {
    std::string name{};
    std::string directory{};
    /// Whom to trust for its address, in PEM; "" for the system's authorities.
    std::string ca{};
    /// An external account binding (RFC 8555 7.3.4); the key in base64url.
    std::string key_id{};
    std::string mac_key{};
    std::string profile{};

    /// Whether the directory is none of those that are known by name.
    bool is_private() const;
};

struct Settings {
    static constexpr std::size_t kAuthoritiesMax = 8;
    static constexpr std::size_t kResolversMax = 4;

    std::string domain{};
    /// Whether certificates are ordered; without, what follows is empty.
    bool is_on{false};
    std::string email{};
    /// In order of preference.
    std::vector<Authority> authorities{};
    /// "http", "tls", "dns"; "" for what the nodes listen on.
    std::string challenge{};
    std::vector<std::string> dns_command{};
    /// With ports.
    std::vector<std::string> resolvers{};
    std::int64_t http_port{80};
    std::int64_t tls_port{443};
};

/// From the API's form, with the defaults. Errors: InvalidArgument, naming the key of the file.
Result<Settings> read_settings(const Value& object);
enum class Secrets : unsigned char { Without, With };
Value value_of(const Settings& settings, Secrets secrets);

StringMap items_of(const Settings& settings);
/// Empty settings for items that cannot be read.
Settings stored_settings(const StringMap& items);

}  // namespace nl::acme
