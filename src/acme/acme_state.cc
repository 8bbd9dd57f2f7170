#include "acme/acme_state.h"

#include "acme/messages.h"
#include "acme/names.h"
#include "acme/text.h"
#include "base/check.h"
#include "crypto/hash.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

namespace nl::acme {

WallTime default_renewal_time(const std::string& name, const CertificateFacts& facts) {
    constexpr std::int64_t kSteps = 1000;
    const Duration life = facts.life();
    const Duration left = life < hours(10 * 24) ? life / 2 : life / 3;
    const std::int64_t step = static_cast<std::int64_t>(crc32c(name)) % kSteps - kSteps / 2;
    // The jitter is up to 1% of the lifetime in either direction.
    return facts.not_after - left + life / (50 * kSteps) * step;
}

// ---- changes

void AcmeState::set_variable(const std::string& path, Index index, const StringMap& items) {
    erase_variable(path);
    indexes_[path] = index;
    if (path == kSettingsPath) {
        if (auto settings = stored_settings(items)) {
            settings_ = std::move(*settings);
        } else {
            settings_problem_ = settings.error().message;
        }
        settings_digest_ = hex_encode(crypto::sha256(item_of(items, "settings")).substr(0, 8));
    } else if (path == kAccountPath) {
        account_ = read_account(items);
        if (const auto point = keys_->public_point(account_.key)) {
            web_key_ = web_key(*point);
            thumbprint_ = thumbprint_of(web_key_);
        }
    } else if (path.starts_with(kRecordsPrefix)) {
        if (const NameRecord record = read_record(items); record_path(record.name) == path) {
            records_[record.name] = record;
        }
    } else if (path == kChallengeResponsesPath && is_managed(items)) {
        answers_ = read_challenge_responses(items);
    } else if (path.starts_with(kCertificatesPrefix)) {
        certificates_[path] = {
            keys_->read_certificate(item_of(items, "certificate")).value_or(CertificateFacts{}),
            is_managed(items),
            is_managed(items) ? item_of(items, "key") : ""
        };
    }
}

void AcmeState::erase_variable(const std::string& path) {
    if (indexes_.erase(path) == 0) {
        return;
    }
    certificates_.erase(path);
    if (path == kSettingsPath) {
        settings_ = {};
        settings_problem_.clear();
        settings_digest_.clear();
    } else if (path == kAccountPath) {
        account_ = {};
        web_key_ = {};
        thumbprint_.clear();
    } else if (path == kChallengeResponsesPath) {
        answers_.reset();
    } else if (path.starts_with(kRecordsPrefix)) {
        std::erase_if(records_, [&](const auto& one) { return record_path(one.first) == path; });
    }
}

void AcmeState::settle() {
    own_.clear();
    http_ports_.clear();
    https_ports_.clear();
    for (const auto& [path, one] : certificates_) {
        for (const std::string& name : one.facts.names) {
            if (!one.is_managed) {
                own_[name] = std::max(own_[name], one.facts.not_after);
            }
        }
    }
    for (const Publisher& node : publishers_) {
        for (const auto& [name, ends] : node.facts.files) {
            own_[name] = std::max(own_[name], ends);
        }
        if (!node.is_down) {
            http_ports_.insert(node.http_ports.begin(), node.http_ports.end());
            https_ports_.insert(node.https_ports.begin(), node.https_ports.end());
        }
    }
    orders_ = {};
    previews_ = {};
    in_flight_ = 0;
    for (const auto& [name, one] : records_) {
        in_flight_ += one.is_under_way ? 1 : 0;
        orders_.times.insert(orders_.times.end(), one.ordered_at.begin(), one.ordered_at.end());
        orders_.coming += one.is_under_way && one.order.empty() ? 1U : 0U;
        if (one.is_preview) {
            previews_.times.insert(
                previews_.times.end(), one.issued_at.begin(), one.issued_at.end()
            );
            previews_.coming += one.is_under_way ? 1 : 0;
        }
    }
    std::ranges::sort(orders_.times);
    std::ranges::sort(previews_.times);
    settle_wanted();
}

void AcmeState::settle_wanted() {
    wanted_.clear();
    for (const auto& [host, namespaces] : claims_) {
        if (!can_be_ordered(host)) {
            continue;
        }
        Wanted& out = wanted_[host];
        for (const auto& [ns, claim] : namespaces) {
            if (std::ranges::any_of(publishers_, [&](const Publisher& node) {
                    return routing::Routes::may_publish(node.facts.allow, ns, host);
                })) {
                out = {out.is_served || claim.is_served, out.is_preview && claim.is_preview, true};
            }
        }
    }
    const std::string all = "*." + settings_.domain;
    if (!settings_.dns_command.empty() && can_be_ordered(all)) {
        wanted_[all] = {.is_served = true, .is_preview = false, .is_allowed = true};
    }
}

// ---- Stored data

Index AcmeState::index_of(std::string_view path) const {
    const auto found = indexes_.find(path);
    return found == indexes_.end() ? Index{} : found->second;
}

NameRecord AcmeState::record(const std::string& name) const {
    const auto found = records_.find(name);
    return found == records_.end() ? NameRecord{.name = name} : found->second;
}

const StoredCertificate* AcmeState::certificate(const std::string& name) const {
    const auto found = certificates_.find(certificate_path(name));
    const bool is_there = found != certificates_.end() && found->second.is_managed &&
                          std::ranges::count(found->second.facts.names, name) > 0;
    return is_there ? &found->second : nullptr;
}

bool AcmeState::is_user_managed(std::string_view path) const {
    const auto found = certificates_.find(path);
    return found != certificates_.end() && !found->second.is_managed;
}

const Authority* AcmeState::authority_at(std::string_view directory) const {
    const auto found = std::ranges::find(settings_.authorities, directory, &Authority::directory);
    return found == settings_.authorities.end() ? nullptr : &*found;
}

// ---- which names need a certificate

WallTime AcmeState::user_certificate_expiry(const std::string& name, WallTime now) const {
    WallTime until;
    for (const std::string& covers : {name, wildcard_of(name)}) {
        if (const auto found = own_.find(covers); found != own_.end()) {
            until = std::max(until, found->second);
        }
    }
    // An expired user certificate still blocks its path, because only the user may remove it.
    return until > now || is_user_managed(certificate_path(name)) ? until : WallTime{};
}

std::string AcmeState::covering(const std::string& name, WallTime now) const {
    std::string wildcard = wildcard_of(name);
    if (!wanted_.contains(wildcard)) {
        return {};
    }
    const StoredCertificate* has = certificate(wildcard);
    const NameRecord of_wildcard = record(wildcard);
    const bool is_coming = obstacle(wildcard).empty() && of_wildcard.attempts == 0;
    return (has != nullptr && has->facts.not_after > now) || is_coming ? wildcard : "";
}

bool AcmeState::is_needed(const std::string& name, WallTime now) const {
    return wanted_.contains(name) && user_certificate_expiry(name, now).is_zero() &&
           covering(name, now).empty();
}

bool AcmeState::is_kept_valid(const NameRecord& record, WallTime now) const {
    if (wanted_.contains(record.name)) {
        return is_needed(record.name, now);
    }
    return certificate(record.name) != nullptr &&
           user_certificate_expiry(record.name, now).is_zero() &&
           covering(record.name, now).empty() &&
           (record.gone_since.is_zero() || now - record.gone_since < kUnpublishedMax);
}

WallTime AcmeState::due_at(const NameRecord& record) const {
    const StoredCertificate* has = certificate(record.name);
    if (has == nullptr || record.is_requested) {
        return {};
    }
    return record.certificate == has->facts.id ? record.renew_at
                                               : default_renewal_time(record.name, has->facts);
}

std::string AcmeState::obstacle(const std::string& name) const {
    if (!settings_problem_.empty()) {
        return settings_problem_;
    }
    if (!settings_.is_on) {
        return "certificate ordering is not enabled: run nomad-lite operator publishing apply";
    }
    if (is_wildcard(name) && settings_.dns_command.empty()) {
        return fmt::format(
            "a certificate for {} requires a dns_command: set it with nomad-lite operator "
            "publishing apply",
            name
        );
    }
    for (const std::string& path : {certificate_path(name), std::string(kChallengeResponsesPath)}) {
        if (is_user_managed(path)) {
            return fmt::format(
                "variable {} is user-managed, but its path is needed for {}: move it to another "
                "path",
                path,
                name
            );
        }
    }
    if (index_of(kAccountPath) != Index{} && thumbprint_.empty()) {
        return fmt::format(
            "variable {} does not contain a valid account key: purge it", kAccountPath
        );
    }
    const auto found = wanted_.find(name);
    const bool is_allowed = found == wanted_.end() || found->second.is_allowed;
    if (http_ports_.empty() && https_ports_.empty() && (!is_wildcard(name) || !is_allowed)) {
        return "no node publishes services: add client { publish { http = \"0.0.0.0:80\" https = "
               "\"0.0.0.0:443\" } } to one";
    }
    if (!is_allowed) {
        return fmt::format("no node lets this namespace publish {} (client.publish.allow)", name);
    }
    return {};
}

std::vector<std::string> AcmeState::challenges(const NameRecord& record) const {
    if (is_wildcard(record.name)) {
        return {"dns"};
    }
    if (!settings_.challenge.empty()) {
        return {settings_.challenge};
    }
    // Other ports may still be reachable through port forwarding.
    const bool has_http = http_ports_.contains(settings_.http_port);
    const bool has_tls = https_ports_.contains(settings_.tls_port);
    std::vector<std::string> out;
    if (has_http || (!has_tls && !http_ports_.empty())) {
        out.emplace_back("http");
    }
    if (!https_ports_.empty() || out.empty()) {
        out.emplace_back("tls");
    }
    if (out.front() == record.failed_challenge) {
        std::ranges::reverse(out);
    }
    return out;
}

std::string AcmeState::publishers_addresses() const {
    std::set<std::string> all;
    for (const Publisher& node : publishers_) {
        if (!node.is_down) {
            all.insert(node.facts.addresses.begin(), node.facts.addresses.end());
        }
    }
    return all.empty() ? "a publishing node"
                       : fmt::format("{}{}", all.size() > 1 ? "one of " : "", fmt::join(all, ", "));
}

// ---- CA selection and backoff

WallTime AcmeState::paused_until(std::string_view directory) const {
    const auto found = account_.standings.find(directory);
    if (found == account_.standings.end()) {
        return {};
    }
    const Standing& standing = found->second;
    return !standing.limit.empty() || standing.settings == settings_digest_ ? standing.paused_until
                                                                            : WallTime{};
}

const Authority& AcmeState::authority_for(const NameRecord& record, WallTime now) const {
    NL_ASSERT(!settings_.authorities.empty());
    std::vector<const Authority*> willing;
    if (const Authority* has_order = authority_at(record.directory)) {
        willing.push_back(has_order);
    }
    for (const Authority& one : settings_.authorities) {
        if (std::ranges::count(record.refused, one.directory) == 0) {
            willing.push_back(&one);
        }
    }
    for (const Authority* one : willing) {
        if (paused_until(one->directory) <= now ||
            !account_.standings.at(one->directory).is_passed_over) {
            return *one;
        }
    }
    const auto first_back = std::ranges::min_element(willing, {}, [this](const Authority* one) {
        return paused_until(one->directory);
    });
    return willing.empty() ? settings_.authorities.front() : **first_back;
}

Backoff AcmeState::pause_of(const Authority& authority, const std::string& name) const {
    const WallTime until = paused_until(authority.directory);
    if (until.is_zero()) {
        return {};
    }
    const Standing& standing = account_.standings.at(authority.directory);
    if (standing.limit.empty()) {
        return {until, fmt::format("{} {}", authority.name, standing.problem)};
    }
    const StoredCertificate* has = certificate(name);
    return {
        until,
        fmt::format(
            "{} will not accept an order for {} before {} ({}).{}",
            authority.name,
            name,
            minute_text(until),
            standing.limit,
            has == nullptr
                ? ""
                : fmt::format(
                      " The current certificate is valid until {}.", day_text(has->facts.not_after)
                  )
        )
    };
}

WallTime AcmeState::Counted::free_at(std::size_t limit, Duration within) const {
    const std::size_t room = limit - std::min(coming, limit - 1);
    return times.size() < room ? WallTime{} : times[times.size() - room] + within;
}

Backoff AcmeState::hold(const NameRecord& record, WallTime now) const {
    Backoff out = pause_of(authority_for(record, now), record.name);
    if (record.next_attempt > out.until) {
        out = {record.next_attempt, ""};
    }
    const auto limit = [&](WallTime until, std::size_t count, std::string_view what) {
        if (until > out.until) {
            out = {
                until,
                fmt::format(
                    "no certificate for {} will be ordered before {}: reached the limit of {} {}",
                    record.name,
                    minute_text(until),
                    count,
                    what
                )
            };
        }
    };
    limit(orders_.free_at(kOrdersMax, kOrdersWithin), kOrdersMax, "orders in 3 hours");
    limit(
        Counted{record.failed_at}.free_at(kFailedValidationsPerHourMax, hours(1)),
        kFailedValidationsPerHourMax,
        "failed validations per hour"
    );
    const StoredCertificate* has = certificate(record.name);
    const auto found = wanted_.find(record.name);
    if (has == nullptr && found != wanted_.end() && found->second.is_preview) {
        limit(
            previews_.free_at(kPreviewsAWeekMax, kWeek),
            kPreviewsAWeekMax,
            "preview certificates in 7 days; set a dns_command to cover all previews with one "
            "wildcard"
        );
    }
    if (!record.is_requested && !record.issued_at.empty()) {
        // Guard against repeated deletion of the variable, and against a CA that always suggests
        // renewal.
        const WallTime free = Counted{record.issued_at}.free_at(kCertificatesAWeekMax, kWeek);
        limit(
            has == nullptr ? free : std::min(free, record.issued_at.back() + has->facts.life() / 3),
            kCertificatesAWeekMax,
            "certificates in 7 days; `operator publishing renew` overrides this limit"
        );
    }
    return out;
}

}  // namespace nl::acme
