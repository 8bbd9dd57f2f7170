#pragma once
// The settings of `operator publishing apply`: the application domain and certificate ordering.
// Pure.

#include "base/error.h"
#include "base/value.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::acme {

struct Authority {
    std::string name{};
    std::string directory{};
    /// The PEM roots for verifying the ACME server. If empty, the system CAs are used.
    std::string ca{};
    /// An external account binding (RFC 8555 7.3.4); the key in base64url.
    std::string key_id{};
    std::string mac_key{};
    std::string profile{};

    /// Returns true unless this is one of the built-in public CAs.
    bool is_private() const;
};

struct Settings {
    static constexpr std::size_t kAuthoritiesMax = 8;
    static constexpr std::size_t kResolversMax = 4;

    std::string domain{};
    /// Whether ordering is enabled. If not, the following fields are unset.
    bool is_on{false};
    std::string email{};
    /// The CAs to order certificates from, in order of preference.
    std::vector<Authority> authorities{};
    /// The ACME challenge type: "http", "tls" or "dns". If empty, it is chosen from the nodes'
    /// listeners.
    std::string challenge{};
    std::vector<std::string> dns_command{};
    /// Resolver addresses, including ports.
    std::vector<std::string> resolvers{};
    std::int64_t http_port{80};
    std::int64_t tls_port{443};
};

/// Parses the API representation and applies defaults. Errors: InvalidArgument, naming the key in
/// the settings file.
Result<Settings> read_settings(const Value& object);
enum class Secrets : unsigned char { Without, With };
Value value_of(const Settings& settings, Secrets secrets);

StringMap items_of(const Settings& settings);
/// Decodes the settings from a variable's items. Errors: FailedPrecondition, with the repair.
Result<Settings> stored_settings(const StringMap& items);

}  // namespace nl::acme
