#include "client/vault/vault_response.h"

#include "expr/template/template_functions.h"
#include "request/response_class.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace nl::client {
namespace {

/// The maximum length of Vault's error text in our messages.
constexpr std::size_t kVaultErrorLengthMax = 300;
/// Redacting shorter strings would remove ordinary words.
constexpr std::size_t kShortestSecret = 6;

/// Source: Vault HTTP API, "HTTP status codes", and for 472, 473 and 501 sys/health.
VaultOutcome classify_vault_status(int status) {
    switch (status) {
        case 404:
            return VaultOutcome::Missing;
        case 412:  // This Vault node has not caught up yet.
        case 472:  // Disaster recovery secondary.
        case 473:  // Performance standby.
        case 501:  // Not initialized.
            return VaultOutcome::Away;
        default:
            break;
    }
    const request::ResponseClass answered = request::classify_http_status(status);
    return answered == request::ResponseClass::Done   ? VaultOutcome::Good
           : request::is_retryable_response(answered) ? VaultOutcome::Away
                                                      : VaultOutcome::Refused;
}

std::string hide(std::string text, const std::vector<std::string_view>& secrets) {
    for (const std::string_view secret : secrets) {
        if (secret.size() < kShortestSecret) {
            continue;
        }
        for (std::size_t at = text.find(secret); at != std::string::npos; at = text.find(secret)) {
            text.replace(at, secret.size(), "***");
        }
    }
    return text;
}

std::string vault_error_text(const expr::Dyn& body) {
    std::string out;
    const expr::Dyn errors = dyn_field(body, "errors");
    if (const expr::DynList* list = errors.as_list()) {
        for (const expr::Dyn& one : *list) {
            out += (out.empty() ? "" : "; ") + one.text();
        }
    }
    for (char& c : out) {
        c = static_cast<unsigned char>(c) < ' ' ? ' ' : c;
    }
    return out;
}

}  // namespace

expr::Dyn dyn_field(const expr::Dyn& object, std::string_view name) {
    const expr::DynObject* held = object.as_object();
    if (held == nullptr) {
        return {};
    }
    const auto at = held->fields.find(name);
    return at == held->fields.end() ? expr::Dyn() : at->second;
}

Duration dyn_seconds(const expr::Dyn& object, std::string_view name) {
    constexpr std::int64_t kLongest = std::int64_t{100} * 365 * 24 * 3600;
    const expr::Dyn value = dyn_field(object, name);
    return value.is_nil() ? Duration{}
                          : seconds(std::clamp<std::int64_t>(expr::to_int(value), 0, kLongest));
}

VaultResponse parse_vault_response(
    std::string_view cluster, const VaultDone& done, const std::vector<std::string_view>& secrets
) {
    VaultResponse out;
    if (done.status == 0) {
        out.verdict = VaultOutcome::Away;
        out.why = fmt::format(
            "Vault \"{}\" cannot be reached: {}; check the vault block of this node's "
            "configuration",
            cluster,
            hide(done.error, secrets)
        );
        return out;
    }
    if (!done.body.empty()) {
        if (auto body = expr::parse_json(done.body)) {
            out.body = std::move(*body);
        }
    }
    out.verdict = classify_vault_status(done.status);
    if (out.verdict == VaultOutcome::Good) {
        return out;
    }
    std::string reported = vault_error_text(out.body);
    const bool sealed = done.status == 503 && reported.find("sealed") != std::string::npos;
    // Redact before truncating, so that no partial secret remains.
    reported = hide(std::move(reported), secrets).substr(0, kVaultErrorLengthMax);
    if (sealed) {
        out.why = fmt::format("Vault \"{}\" is sealed; unseal it", cluster);
        return out;
    }
    out.why = fmt::format(
        "Vault \"{}\" returned status {}{}{}",
        cluster,
        done.status,
        reported.empty() ? "" : ": ",
        reported
    );
    return out;
}

VaultAuth read_vault_auth(const expr::Dyn& body) {
    const expr::Dyn auth = dyn_field(body, "auth");
    const expr::Dyn token = dyn_field(auth, "client_token");
    const expr::Dyn renewable = dyn_field(auth, "renewable");
    return {
        token.as_string() != nullptr ? *token.as_string() : "",
        dyn_seconds(auth, "lease_duration"),
        renewable.truth()
    };
}

}  // namespace nl::client
