#include "agent/metrics/tls_expiry.h"

#include "io/certificates.h"
#include "io/files.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace nl::agent {
namespace {

constexpr std::size_t kPemBytesMax = 1U << 20;
constexpr std::string_view kBegin = "-----BEGIN CERTIFICATE-----";

}  // namespace

void TlsExpiry::watch(
    const std::vector<std::string>& certificates, const std::vector<std::string>& authorities
) {
    watched_.clear();
    warned_ = {};
    const auto add = [&](const std::string& file, bool is_authority) {
        const auto pem = file.empty() ? Result<Bytes>() : io::read_file(file, kPemBytesMax);
        if (!pem) {
            return;
        }
        // A file may contain several certificates, and the earliest expiry counts.
        for (std::size_t at = pem->find(kBegin); at != pem->npos; at = pem->find(kBegin, at + 1)) {
            if (const auto info = io::read_certificate(pem->substr(at))) {
                const Duration life = info->not_after - info->not_before - io::kCertificateBackdate;
                watched_.push_back({file, info->common_name, info->not_after, is_authority, life});
            }
        }
    };
    for (const std::string& file : std::set(certificates.begin(), certificates.end())) {
        add(file, false);
    }
    for (const std::string& file : std::set(authorities.begin(), authorities.end())) {
        add(file, true);
    }
}

void TlsExpiry::add_gauges(api::Metrics& to, WallTime now) const {
    for (const bool is_authority : {false, true}) {
        const Watched* first = nullptr;
        for (const Watched& one : watched_) {
            if (one.is_authority == is_authority && (first == nullptr || one.ends < first->ends)) {
                first = &one;
            }
        }
        if (first != nullptr) {
            to.gauges.push_back(
                {.name = is_authority ? "nomad.agent.tls.ca.expiration_seconds"
                                      : "nomad.agent.tls.cert.expiration_seconds",
                 .labels = {},
                 .value = (first->ends - now).seconds()}
            );
        }
    }
}

std::vector<std::string> TlsExpiry::warnings(WallTime now) {
    if (!warned_.is_zero() && now < warned_ + kWarnEvery) {
        return {};
    }
    warned_ = now;
    return problems(now);
}

std::vector<std::string> TlsExpiry::problems(WallTime now) const {
    std::vector<std::string> out;
    for (server::Condition& condition : conditions(now)) {
        out.push_back(std::move(condition.notice.text));
    }
    return out;
}

std::vector<server::Condition> TlsExpiry::conditions(WallTime now) const {
    std::vector<server::Condition> out;
    for (const Watched& one : watched_) {
        const bool is_renewed = is_renewed_ && !one.is_authority;
        if (now + (is_renewed ? one.lifetime / 3 : kWarnBefore) < one.ends) {
            continue;
        }
        const std::string title = fmt::format(
            "the {} \"{}\" in {}",
            one.is_authority ? "certificate authority" : "certificate",
            one.name,
            one.file
        );
        const std::string reason = fmt::format(
            "{} {} {}", title, one.ends <= now ? "expired on" : "expires on", to_rfc3339(one.ends)
        );
        const char* const advice = is_renewed ? "check the agent's log for renewal errors"
                                              : "replace the file and send SIGHUP to the agent";
        out.push_back(server::make_condition(
            server::ConditionKind::CertificateExpires,
            {.id = one.name,
             .title = title,
             .reason = reason,
             .help = fmt::format("On the leader, {}.", advice)}
        ));
        out.back().notice.text = fmt::format("{}; {}", reason, advice);
    }
    return out;
}

}  // namespace nl::agent
