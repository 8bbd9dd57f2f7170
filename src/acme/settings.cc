#include "acme/settings.h"

#include "acme/names.h"
#include "acme/text.h"
#include "base/bytes.h"
#include "base/letters.h"
#include "base/strings.h"
#include "base/value_access.h"
#include "crypto/certificate.h"
#include "wire/value_json.h"

#include <algorithm>
#include <array>
#include <utility>

namespace nl::acme {
namespace {

struct KnownAuthority {
    std::string_view name;
    std::string_view directory;
    bool needs_binding;
};
constexpr std::array<KnownAuthority, 4> kKnownAuthorities{{
    {"letsencrypt", "https://acme-v02.api.letsencrypt.org/directory", false},
    {"letsencrypt-staging", "https://acme-staging-v02.api.letsencrypt.org/directory", false},
    {"zerossl", "https://acme.zerossl.com/v2/DV90", true},
    {"google", "https://dv.acme-v02.api.pki.goog/directory", true},
}};
constexpr std::int64_t kPortMax = 65'535;

bool is_one_word(std::string_view text) {
    return !text.empty() && std::ranges::all_of(text, [](char c) { return c > ' ' && c < '\x7f'; });
}

/// Plain HTTP is allowed only for the local machine.
bool is_directory(std::string_view url) {
    if (!url.starts_with("http://")) {
        return url.starts_with("https://") && url.size() > 8 && is_one_word(url);
    }
    std::string_view host = url.substr(7, url.find('/', 7) - 7);
    host = strings::trim_right(host, "0123456789").ends_with(':') ? host.substr(0, host.rfind(':'))
                                                                  : host;
    return is_one_word(url) &&
           (host == "localhost" || host == "[::1]" ||
            (host.starts_with("127.") && host.find_first_not_of("0123456789.") == host.npos));
}

Result<Authority> read_authority(const Value& object) {
    Authority out{
        text_at(object, {"Name"}),
        text_at(object, {"Directory"}),
        text_at(object, {"CA"}),
        text_at(object, {"KeyID"}),
        text_at(object, {"MACKey"}),
        text_at(object, {"Profile"})
    };
    const auto refuse = [&](std::string_view why) {
        return fail(ErrorCode::InvalidArgument, "authority \"{}\": {}", printable(out.name), why);
    };
    if (!is_one_word(out.name)) {
        return refuse("the name must be a single word");
    }
    if (out.directory.empty()) {
        const auto* known = std::ranges::find(kKnownAuthorities, out.name, &KnownAuthority::name);
        if (known == kKnownAuthorities.end()) {
            return refuse(
                "directory is required, except for letsencrypt, letsencrypt-staging, zerossl and "
                "google"
            );
        }
        if (known->needs_binding && out.key_id.empty()) {
            return refuse("this CA requires your account's key_id and mac_key");
        }
        out.directory = known->directory;
    }
    if (!is_directory(out.directory)) {
        return refuse("directory must be a URL that starts with https://");
    }
    if (!out.ca.empty() && !crypto::certificate_facts(out.ca)) {
        return refuse("ca_file does not contain a PEM certificate");
    }
    if (out.key_id.empty() != out.mac_key.empty()) {
        return refuse("key_id and mac_key must be set together");
    }
    // CAs provide the key in either base64 alphabet.
    out.mac_key = std::string(strings::trim_right(out.mac_key, "="));
    std::ranges::replace(out.mac_key, '+', '-');
    std::ranges::replace(out.mac_key, '/', '_');
    if (!base64url_decode(out.mac_key)) {
        return refuse("mac_key is not valid base64");
    }
    return out;
}

Result<std::vector<Authority>> read_authorities(Value::List given) {
    if (given.size() > Settings::kAuthoritiesMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "at most {} CAs can be configured",
            Settings::kAuthoritiesMax
        );
    }
    if (given.empty()) {
        given.emplace_back(Value::Map{{"Name", "letsencrypt"}});
    }
    std::vector<Authority> out;
    for (const Value& object : given) {
        NL_TRY(Authority one, read_authority(object));
        for (const Authority& other : out) {
            if (other.name == one.name || other.directory == one.directory) {
                return fail(
                    ErrorCode::InvalidArgument,
                    "authority \"{}\" has a duplicate name or directory",
                    one.name
                );
            }
        }
        out.push_back(std::move(one));
    }
    return out;
}

Result<std::vector<std::string>> read_resolvers(std::vector<std::string> given) {
    for (std::string& one : given) {
        const auto colons = std::ranges::count(one, ':');
        if (colons > 1 && !one.starts_with('[')) {
            one = fmt::format("[{}]", one);
        }
        if (colons == 0 || one.ends_with(']')) {
            one += ":53";
        }
        const std::int64_t port = number_in(std::string_view(one).substr(one.rfind(':') + 1));
        if (!is_one_word(one) || one.starts_with(':') || port < 1 || port > kPortMax) {
            return fail(
                ErrorCode::InvalidArgument,
                "resolvers: \"{}\" is not an address such as 192.0.2.53 or 192.0.2.53:53",
                printable(one)
            );
        }
    }
    if (given.size() > Settings::kResolversMax) {
        return fail(
            ErrorCode::InvalidArgument,
            "at most {} resolvers can be configured",
            Settings::kResolversMax
        );
    }
    return given;
}

Result<std::int64_t> read_port(const Value& given, std::string_view key, std::int64_t otherwise) {
    if (given.is_null()) {
        return otherwise;
    }
    if (given.as_int() == nullptr || *given.as_int() < 1 || *given.as_int() > kPortMax) {
        return fail(ErrorCode::InvalidArgument, "{} must be a number from 1 to {}", key, kPortMax);
    }
    return *given.as_int();
}

Result<void> read_certificates(const Value& object, Settings& out) {
    if (value_or_null_at(object, {"Agree"}) != Value(true)) {
        return fail(
            ErrorCode::InvalidArgument,
            "ordering certificates requires agree = true, which accepts the CAs' terms of service"
        );
    }
    out.is_on = true;
    out.email = text_at(object, {"Email"});
    if (!out.email.empty() &&
        (!is_one_word(out.email) || std::ranges::count(out.email, '@') != 1)) {
        return fail(
            ErrorCode::InvalidArgument, "email \"{}\" is not a valid address", printable(out.email)
        );
    }
    out.dns_command = text_list_at(object, {"DNSCommand"});
    if (!out.dns_command.empty() && out.dns_command.front().empty()) {
        return fail(ErrorCode::InvalidArgument, "dns_command must begin with a program");
    }
    out.challenge = text_at(object, {"Challenge"});
    if (!out.challenge.empty() && out.challenge != "http" && out.challenge != "tls" &&
        (out.challenge != "dns" || out.dns_command.empty())) {
        return fail(
            ErrorCode::InvalidArgument,
            "challenge must be http, tls or dns (which requires a dns_command), got \"{}\"",
            printable(out.challenge)
        );
    }
    NL_TRY(out.authorities, read_authorities(list_at(object, {"Authorities"})));
    NL_TRY(out.resolvers, read_resolvers(text_list_at(object, {"Resolvers"})));
    NL_TRY(
        out.http_port, read_port(value_or_null_at(object, {"HTTPPort"}), "http_port", out.http_port)
    );
    NL_TRY(
        out.tls_port, read_port(value_or_null_at(object, {"TLSPort"}), "tls_port", out.tls_port)
    );
    return {};
}

}  // namespace

bool Authority::is_private() const {
    return std::ranges::count(kKnownAuthorities, directory, &KnownAuthority::directory) == 0;
}

Result<Settings> read_settings(const Value& object) {
    Settings out{.domain = lower_case(text_at(object, {"Domain"}))};
    if (!out.domain.empty() && !is_host_name(out.domain)) {
        return fail(
            ErrorCode::InvalidArgument,
            "domain \"{}\" is not a host name such as apps.example.org",
            printable(out.domain)
        );
    }
    if (const Value& certificates = value_or_null_at(object, {"Certificates"});
        !certificates.is_null()) {
        NL_TRY_VOID(read_certificates(certificates, out));
    }
    return out;
}

Value value_of(const Settings& settings, Secrets secrets) {
    Value::List authorities;
    for (const Authority& one : settings.authorities) {
        Value::Map shown{
            {"Name", one.name},
            {"Directory", one.directory},
            {"CA", one.ca},
            {"KeyID", one.key_id},
            {"Profile", one.profile}
        };
        if (secrets == Secrets::With) {
            shown.emplace("MACKey", one.mac_key);
        }
        authorities.emplace_back(std::move(shown));
    }
    const Value certificates(Value::Map{
        {"Email", settings.email},
        {"Agree", true},
        {"Authorities", std::move(authorities)},
        {"Challenge", settings.challenge},
        {"DNSCommand", Value::List(settings.dns_command.begin(), settings.dns_command.end())},
        {"Resolvers", Value::List(settings.resolvers.begin(), settings.resolvers.end())},
        {"HTTPPort", settings.http_port},
        {"TLSPort", settings.tls_port}
    });
    return Value::Map{
        {"Domain", settings.domain}, {"Certificates", settings.is_on ? certificates : Value()}
    };
}

StringMap items_of(const Settings& settings) {
    return {{"settings", wire::write_json(value_of(settings, Secrets::With))}};
}

Result<Settings> stored_settings(const StringMap& items) {
    auto out = wire::parse_json(item_of(items, "settings")).and_then(read_settings);
    if (!out) {
        return fail(
            ErrorCode::FailedPrecondition,
            "the stored settings for publishing are invalid ({}): store them again with nomad-lite "
            "operator publishing apply",
            out.error().message
        );
    }
    return out;
}

}  // namespace nl::acme
