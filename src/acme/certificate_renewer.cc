// Record maintenance and renewal planning between orders.
#include "acme/certificate_renewer.h"

#include "acme/names.h"
#include "acme/status.h"
#include "acme/text.h"
#include "base/value_access.h"
#include "request/response_class.h"

#include <algorithm>
#include <utility>

namespace nl::acme {
namespace {

constexpr Duration kWindowAgeUsual = hours(6);
constexpr Duration kWindowAgeMin = minutes(1);
constexpr Duration kWindowAgeMax = hours(24);
constexpr Duration kWindowRetry = hours(1);
constexpr Duration kWarningRepeat = hours(24);

WallTime warning_time(const CertificateFacts& facts) {
    return facts.not_after - facts.life() / 6;
}

}  // namespace

CertificateRenewer::CertificateRenewer(std::string name, Shared& shared, AcmeClient& authorities)
    : name_(std::move(name)),
      shared_(shared),
      acme_state_(shared.acme_state),
      acme_client_(authorities) {}

void CertificateRenewer::advance() {
    if (is_busy_ || !shared_.has_come(next_write_)) {
        return;
    }
    const NameRecord record = acme_state_.record(name_);
    if (tidy(record) || warn_of_expiry(record)) {
        return;
    }
    if (!tickets_.empty()) {
        store_renewal_request(record);
        return;
    }
    const bool is_cared_for =
        acme_state_.is_kept_valid(record, shared_.now) && acme_state_.obstacle(name_).empty();
    const bool is_due = is_cared_for && shared_.has_come(acme_state_.due_at(record));
    if (record.is_under_way || is_due || !is_cared_for) {
        wants_window_ = false;
    }
    if (!is_due) {
        checks_ = {};
    }
    if (record.is_under_way && !is_cared_for) {
        NameRecord paused = record;
        paused.pause_order();
        store(paused);
    } else if (record.is_under_way) {
        go_on(record);
    } else if (is_due) {
        consider_order(record);
    } else if (is_cared_for && !fetch_window(record)) {
        wants_window_ = false;
    }
}

// ---- calls

void CertificateRenewer::call(decltype(Call::what) what, Shared::Then then) {
    is_busy_ = true;
    shared_.call(std::move(what), [this, then = std::move(then)](const CallEnd& end) {
        is_busy_ = false;
        then(end);
    });
}

void CertificateRenewer::write(std::string path, std::optional<StringMap> items, Stored then) {
    const Index replaces = acme_state_.index_of(path);
    call(Write{path, std::move(items), replaces}, [this, path, then](const CallEnd& end) {
        if (!end.result) {
            note_failed_write(path, end.result.error());
            return;
        }
        failed_writes_ = 0;
        if (then) {
            then();
        }
    });
}

void CertificateRenewer::note_failed_write(const std::string& path, const Error& error) {
    shared_.warn(fmt::format("failed to write variable {}: {}", path, error.message));
    next_write_ = shared_.now + write_pause(failed_writes_++);
    // The write's outcome is unknown, so resume from the stored record.
    progress_ = {};
    for (const std::uint64_t ticket : std::exchange(tickets_, {})) {
        shared_.effects.replies.push_back({ticket, std::unexpected(error)});
    }
}

void CertificateRenewer::store(const NameRecord& record, Stored then) {
    write(record_path(name_), items_of(record), std::move(then));
}

void CertificateRenewer::store_renewal_request(NameRecord record) {
    record.is_requested = true;
    record.next_attempt = {};
    record.refused.clear();
    store(record, [this] {
        checks_.next = {};
        for (const std::uint64_t ticket : std::exchange(tickets_, {})) {
            shared_.effects.replies.push_back({ticket, {}});
        }
    });
}

std::string CertificateRenewer::record_name() const {
    return "_acme-challenge." + name_.substr(is_wildcard(name_) ? 2 : 0);
}

void CertificateRenewer::run_dns_command(
    std::string verb, const std::string& value, Shared::Then then
) {
    Command command{acme_state_.settings().dns_command};
    command.words.push_back(std::move(verb));
    command.words.push_back(record_name() + ".");
    command.words.push_back(value);
    call(std::move(command), std::move(then));
}

// ---- the record

bool CertificateRenewer::tidy(NameRecord record) {
    if (!acme_state_.records().contains(name_)) {
        return false;
    }
    const WallTime now = shared_.now;
    const StoredCertificate* has = acme_state_.certificate(name_);
    if (has != nullptr && !record.key.empty() && has->key == record.key) {
        finish(std::move(record), has->facts);
        return true;
    }
    if (!record.txt.empty() && !record.is_under_way) {
        return clean_up_record(std::move(record));
    }
    if (!record.settings.empty() && record.settings != acme_state_.settings_digest()) {
        // Retry, because the new settings may fix the failure.
        record.settings.clear();
        record.next_attempt = {};
        record.refused.clear();
    } else if (record.has_order() && acme_state_.settings().is_on &&
               acme_state_.authority_at(record.directory) == nullptr) {
        record.drop_order();
    } else if (acme_state_.is_needed(name_, now) != record.gone_since.is_zero()) {
        record.gone_since = record.gone_since.is_zero() ? now : WallTime{};
    } else {
        const WallTime ends = has == nullptr ? WallTime{} : has->facts.not_after;
        if (record.gone_since.is_zero() || record.is_under_way ||
            !shared_.has_come(std::max(record.gone_since + AcmeState::kUnpublishedMax, ends))) {
            return false;
        }
        write(has != nullptr ? certificate_path(name_) : record_path(name_), std::nullopt);
        return true;
    }
    store(record);
    return true;
}

bool CertificateRenewer::clean_up_record(NameRecord record) {
    const std::string value = std::exchange(record.txt, {});
    record.is_presented = false;
    if (acme_state_.settings().dns_command.empty()) {
        store(record);
        return true;
    }
    run_dns_command("cleanup", value, [this, record](const CallEnd& end) {
        if (!end.result) {
            shared_.warn(fmt::format(
                "dns_command cleanup failed for {}: {}",
                name_,
                printable(end.result.error().message)
            ));
        }
        store(record);
    });
    return true;
}

std::string expiry_warning(const AcmeState& acme_state, const std::string& name, WallTime now) {
    const StoredCertificate* has = acme_state.certificate(name);
    if (has == nullptr || !acme_state.is_needed(name, now) || now < warning_time(has->facts)) {
        return "";
    }
    const std::string problem = status_of(acme_state, name, now).problem;
    return fmt::format(
        "the certificate for {} {} on {} UTC and has not been renewed{}",
        name,
        has->facts.not_after > now ? "expires" : "expired",
        minute_text(has->facts.not_after),
        problem.empty() ? "" : ": " + problem
    );
}

bool CertificateRenewer::warn_of_expiry(NameRecord record) {
    const StoredCertificate* has = acme_state_.certificate(name_);
    if (has == nullptr || !acme_state_.is_needed(name_, shared_.now) ||
        !shared_.has_come(warning_time(has->facts)) ||
        !shared_.has_come(record.warned_at + kWarningRepeat)) {
        return false;
    }
    // Warn before storing, because a duplicate warning is better than none.
    shared_.warn(expiry_warning(acme_state_, name_, shared_.now));
    record.warned_at = shared_.now;
    store(record);
    return true;
}

void CertificateRenewer::finish(NameRecord record, const CertificateFacts& facts) {
    const Authority* issuer = acme_state_.authority_at(record.directory);
    NameRecord next{
        .name = name_,
        .is_preview = record.is_preview,
        .gone_since = record.gone_since,
        .txt = record.txt,
        .ordered_at = record.ordered_at,
        .failed_at = record.failed_at,
        .issued_at = record.issued_at,
        .certificate = facts.id,
        .last_order = record.order,
        .issuer = issuer != nullptr ? issuer->name : record.directory,
        .issuer_directory = record.directory,
        .renew_at = default_renewal_time(name_, facts)
    };
    note_time(next.issued_at, shared_.now);
    const std::string line = fmt::format(
        "{}: obtained a certificate from {}, valid until {}",
        name_,
        next.issuer,
        to_rfc3339(facts.not_after)
    );
    store(next, [this, line] {
        progress_ = {};
        checks_ = {};
        shared_.tell(line);
    });
}

// ---- renewal windows (RFC 9773)

bool CertificateRenewer::fetch_window(const NameRecord& record) {
    const StoredCertificate* has = acme_state_.certificate(name_);
    const Authority* issuer = acme_state_.authority_at(record.issuer_directory);
    if (has == nullptr || issuer == nullptr || has->facts.id != record.certificate ||
        (!wants_window_ && !shared_.has_come(record.next_window_at))) {
        return false;
    }
    const Directory* directory =
        shared_.windows < kWindowsMax ? acme_client_.reach(*issuer) : nullptr;
    if (directory == nullptr) {
        return true;
    }
    if (directory->renewal_info.empty() || record.certificate.starts_with('.')) {
        NameRecord later = record;
        later.next_window_at = shared_.now + kWindowAgeMax;
        store(later, [this] { wants_window_ = false; });
        return true;
    }
    ++shared_.windows;
    is_busy_ = true;
    const std::string url = directory->renewal_info + "/" + record.certificate;
    acme_client_.get(*issuer, url, [this, record](const CaResponse& response) {
        --shared_.windows;
        is_busy_ = false;
        on_window_response(record, response);
    });
    return true;
}

void CertificateRenewer::on_window_response(NameRecord record, const CaResponse& response) {
    const StoredCertificate* has = acme_state_.certificate(name_);
    const WallTime now = shared_.now;
    const Value suggested = value_or_null_at(body_of(response.response), {"suggestedWindow"});
    WallTime start = time_in(suggested, "start");
    WallTime end = time_in(suggested, "end");
    record.next_window_at = now + kWindowRetry;
    if (response.kind == CaResponse::Kind::Done && has != nullptr && !start.is_zero() &&
        start < end) {
        const Duration asked =
            request::retry_after(header_of(response.response, "retry-after"), now);
        record.next_window_at =
            now + (asked > Duration{} ? std::clamp(asked, kWindowAgeMin, kWindowAgeMax)
                                      : kWindowAgeUsual);
        if (const std::vector window{start, end}; window != record.window) {
            record.window = window;
            if (end > has->facts.not_after) {
                // Never schedule the renewal after expiry.
                end = default_renewal_time(name_, has->facts);
                start = std::min(std::max(start, now), end);
            }
            record.renew_at = start + nanoseconds(shared_.rng.between(0, (end - start).ns));
        }
        record.is_requested = wants_window_ && record.renew_at <= now;
    }
    store(record, [this] { wants_window_ = false; });
}

}  // namespace nl::acme
