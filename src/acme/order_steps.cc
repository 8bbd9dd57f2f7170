// The steps of an order (RFC 8555 7.4, 7.5). Each result is either stored before the next step or
// can be fetched from the CA again.
#include "acme/certificate_renewer.h"
#include "acme/text.h"
#include "base/value_access.h"
#include "crypto/hash.h"
#include "request/response_class.h"
#include "wire/value_json.h"

#include <algorithm>
#include <array>
#include <utility>

namespace nl::acme {
namespace {

/// The backoff after the first, second, third and later failed attempts.
constexpr std::array<Duration, 4> kAttemptPauses{minutes(15), hours(1), hours(4), hours(24)};
/// The maximum number of failed CA requests per attempt.
constexpr int kStepFailuresMax = 10;
constexpr std::size_t kSearchPagesMax = 100;
constexpr std::size_t kSearchOrdersMax = 200;
constexpr Duration kPollPauseMin = milliseconds(200);
constexpr Duration kPollPauseMax = seconds(10);
/// The timeout for the CA to validate a challenge or issue the certificate.
constexpr Duration kPollFor = minutes(30);
/// The timeout for nodes to serve the digest, and the assumed delay when the leader cannot probe
/// them.
constexpr Duration kDigestWithin = minutes(1);
constexpr Duration kDigestUnseenAfter = seconds(10);
/// After this time the CA is notified anyway, because local resolvers may have cached a negative
/// result.
constexpr Duration kRecordWithin = minutes(2);
/// The chain must fit in a variable.
constexpr std::size_t kChainBytesMax = 60U << 10;

}  // namespace

void CertificateRenewer::go_on(NameRecord record) {
    const Authority& at = acme_state_.authority_for(record, shared_.now);
    if (at.directory != record.directory) {
        const Backoff pause =
            acme_state_.pause_of(*acme_state_.authority_at(record.directory), name_);
        record.drop_order();
        store(
            record,
            [this,
             line = fmt::format("falling back to {} for {}: {}", at.name, name_, pause.problem)] {
                shared_.warn(line);
            }
        );
        return;
    }
    const Directory* directory =
        shared_.has_come(progress_.next) ? acme_client_.log_in(at) : nullptr;
    if (directory == nullptr) {
        return;
    }
    if (record.order.empty()) {
        place_order(std::move(record), at, *directory);
    } else if (!progress_.order) {
        post(at, record.order, "", [this, at](const CaResponse& response) {
            on_order_response(at, response);
        });
    } else if (progress_.order->status == "ready") {
        finalize(std::move(record), at);
    } else if (progress_.order->status == "valid") {
        download(record, at);
    } else {
        prove(record, at);
    }
}

/// Calls `then` only on success or rejection. After other outcomes, the next step is chosen from
/// the CA's current state.
void CertificateRenewer::post(
    const Authority& to, const std::string& url, const std::string& payload, AcmeClient::Then then
) {
    is_busy_ = true;
    const Index seen = acme_state_.index_of(record_path(name_));
    acme_client_.post(to, url, payload, [this, to, seen, then](const CaResponse& response) {
        is_busy_ = false;
        if (seen != acme_state_.index_of(record_path(name_))) {
            progress_ = {};
        } else if (response.kind == CaResponse::Kind::Done ||
                   response.kind == CaResponse::Kind::Refused) {
            then(response);
        } else if (response.kind == CaResponse::Kind::NameLimited) {
            on_name_limit(to, response);
        } else if (response.kind != CaResponse::Kind::NotTaken) {
            progress_.is_unordered = false;
            progress_.is_answered = response.kind == CaResponse::Kind::Failed;
            progress_.order.reset();
            progress_.authorization.reset();
            if (response.kind == CaResponse::Kind::Failed &&
                ++progress_.failures >= kStepFailuresMax) {
                on_ca_rejection(to, response.problem, Failure::Order);
            }
        }
    });
}

// ---- newOrder, at most once

void CertificateRenewer::place_order(
    NameRecord record, const Authority& at, const Directory& directory
) {
    if (!progress_.is_unordered) {
        if (progress_.is_answered ||
            shared_.has_come(record.asked_at + kSendWithin + Request::kTimeout)) {
            search_order(record, at);
        }
    } else if (shared_.now - record.asked_at < kSendWithin) {
        send_order(record, at, directory);
    } else {
        renew_intent(std::move(record));
    }
}

void CertificateRenewer::renew_intent(NameRecord record) {
    record.asked_at = shared_.now;
    if (!record.ordered_at.empty()) {
        record.ordered_at.pop_back();
    }
    note_time(record.ordered_at, shared_.now);
    store(record, [this] { progress_.is_unordered = true; });
}

void CertificateRenewer::send_order(
    const NameRecord& record, const Authority& at, const Directory& directory
) {
    const Value identifier(Value::Map{{"type", "dns"}, {"value", name_}});
    Value::Map payload{{"identifiers", Value::List(1, identifier)}};
    if (!at.profile.empty()) {
        payload.emplace("profile", at.profile);
    }
    const StoredCertificate* has = acme_state_.certificate(name_);
    const bool replaces = has != nullptr && has->facts.id == record.certificate &&
                          !record.certificate.starts_with('.') &&
                          record.issuer_directory == at.directory &&
                          !directory.renewal_info.empty() && !progress_.omits_replaces;
    if (replaces) {
        payload.emplace("replaces", record.certificate);
    }
    progress_.search.reset();
    const auto then = [this, at, replaces](const CaResponse& response) {
        const std::string url = header_of(response.response, "location");
        if (response.kind == CaResponse::Kind::Done && !url.empty()) {
            store_order(url, read_order(body_of(response.response)));
        } else if (response.kind == CaResponse::Kind::Done) {
            on_ca_rejection(at, {"malformed", "the response has no order URL"}, Failure::Order);
        } else if (replaces && !response.problem.rejects_name()) {
            // Replaced already, or unknown to this account.
            progress_.omits_replaces = true;
        } else {
            on_ca_rejection(at, response.problem, Failure::Order);
        }
    };
    post(at, directory.new_order, wire::write_json(std::move(payload)), then);
}

void CertificateRenewer::store_order(const std::string& url, Order order) {
    NameRecord record = acme_state_.record(name_);
    record.asked_at = {};
    record.order = url;
    if (order.status == "pending" || order.status == "ready") {
        progress_.order = std::move(order);
    }
    store(record);
}

void CertificateRenewer::search_order(const NameRecord& record, const Authority& at) {
    if (!progress_.search) {
        progress_.search = {.page = acme_state_.account().standings.at(at.directory).orders};
    }
    const Search& search = *progress_.search;
    if (!search.page.empty() && search.pages < kSearchPagesMax) {
        post(at, search.page, "", [this](const CaResponse& response) {
            Search& found = *progress_.search;
            ++found.pages;
            found.page = next_page(response.response);
            for (std::string& url : text_list_at(body_of(response.response), {"orders"})) {
                if (std::ranges::none_of(acme_state_.records(), [&](const auto& one) {
                        return one.second.order == url || one.second.last_order == url;
                    })) {
                    found.orders.push_back(std::move(url));
                }
                if (found.orders.size() > kSearchOrdersMax) {
                    found.orders.erase(found.orders.begin());
                }
            }
        });
    } else if (!search.orders.empty()) {
        post(
            at,
            search.orders.back(),
            "",
            [this, url = search.orders.back()](const CaResponse& response) {
                progress_.search->orders.pop_back();
                Order order = read_order(body_of(response.response));
                if (order.names == std::vector{name_} &&
                    (order.status == "pending" || order.status == "ready")) {
                    store_order(url, std::move(order));
                }
            }
        );
    } else {
        // A CA without an order list, such as Let's Encrypt, returns the existing open order.
        renew_intent(record);
    }
}

void CertificateRenewer::on_order_response(const Authority& at, const CaResponse& response) {
    Order order = read_order(body_of(response.response));
    if (response.kind == CaResponse::Kind::Refused) {
        on_ca_rejection(at, response.problem, Failure::Stale);
    } else if (order.status == "processing") {
        progress_.order.reset();
        wait(at, response.response);
    } else {
        progress_.order = std::move(order);
    }
}

// ---- Validation

void CertificateRenewer::prove(const NameRecord& record, const Authority& at) {
    const Order& order = *progress_.order;
    if (!progress_.authorization) {
        post(at, order.authorization, "", [this, at](const CaResponse& response) {
            if (response.kind == CaResponse::Kind::Refused) {
                on_ca_rejection(at, response.problem, Failure::Stale);
                return;
            }
            Authorization read = read_authorization(body_of(response.response));
            const bool is_checked =
                std::ranges::count(read.challenges, "processing", &Challenge::status) > 0;
            if (read.status == "pending" && progress_.order->status == "pending" &&
                (progress_.is_told || is_checked)) {
                wait(at, response.response);
            } else {
                progress_.authorization = std::move(read);
            }
        });
        return;
    }
    const Authorization authorization = *progress_.authorization;
    const auto challenge =
        std::ranges::find(authorization.challenges, record.challenge, &Challenge::kind);
    if (authorization.status == "invalid") {
        on_ca_rejection(
            at,
            authorization.problem.type.empty() ? order.problem : authorization.problem,
            Failure::Proof
        );
    } else if (order.status != "pending" && !order.problem.type.empty()) {
        on_ca_rejection(at, order.problem, Failure::Order);
    } else if (order.status != "pending" ||
               (authorization.status != "pending" && authorization.status != "valid")) {
        on_ca_rejection(at, {"expired", "the order was not finished in time"}, Failure::Stale);
    } else if (authorization.status == "valid") {
        progress_.order.reset();
        progress_.authorization.reset();
        // Some CAs take a moment to mark the order as ready.
        if (std::exchange(progress_.is_proven, true)) {
            wait(at, {});
        } else {
            go_on(record);
        }
    } else if (challenge == authorization.challenges.end()) {
        fail_attempt(
            record,
            fmt::format(
                "{} does not offer a {} challenge for {}", at.name, record.challenge, name_
            ),
            Failure::Proof
        );
    } else {
        respond_to_challenge(record, at, *challenge);
    }
}

void CertificateRenewer::respond_to_challenge(
    const NameRecord& record, const Authority& at, const Challenge& challenge
) {
    const Bytes digest = crypto::sha256(challenge.token + "." + acme_state_.thumbprint());
    if ((challenge.kind == "tls" && publish_digest(record, hex_encode(digest))) ||
        (challenge.kind == "dns" && publish_txt_record(record, base64url_encode(digest)))) {
        return;
    }
    post(at, challenge.url, "{}", [this, at](const CaResponse& response) {
        progress_.authorization.reset();
        progress_.is_told = response.kind == CaResponse::Kind::Done;
        // An earlier leader may have done this already, which the authorization will show.
        if (!progress_.is_told && ++progress_.failures >= kStepFailuresMax) {
            on_ca_rejection(at, response.problem, Failure::Order);
        } else {
            progress_.waiting_since = {};
            wait(at, response.response);
        }
    });
}

Duration CertificateRenewer::look_again() {
    if (progress_.answering_since.is_zero()) {
        progress_.answering_since = shared_.now;
    }
    const Duration waited = shared_.now - progress_.answering_since;
    progress_.next = shared_.now + std::clamp(waited / 2, kPollPauseMin, kPollPauseMax);
    return waited;
}

bool CertificateRenewer::publish_digest(NameRecord record, const std::string& digest) {
    if (record.digest != digest) {
        record.digest = digest;
        store(record);
        return true;
    }
    if (progress_.is_answer_seen) {
        return false;
    }
    if (!acme_state_.answers() || item_of(acme_state_.answers()->digests, name_) != digest) {
        return true;
    }
    NameCheck asked = check_of(record);
    asked.tls_port = acme_state_.settings().tls_port;
    asked.digest = digest;
    call(std::move(asked), [this, record](const CallEnd& end) {
        const Duration waited = look_again();
        if ((!end.addresses.empty() &&
             std::ranges::all_of(end.addresses, &CheckedAddress::passes_tls)) ||
            (!record.wrong_since.is_zero() && waited >= kDigestUnseenAfter)) {
            progress_.is_answer_seen = true;
            progress_.next = {};
        } else if (waited >= kDigestWithin) {
            fail_attempt(
                record,
                fmt::format(
                    "not every node that {} resolves to serves the challenge response from "
                    "variable {}",
                    name_,
                    kChallengeResponsesPath
                ),
                Failure::Ours
            );
        }
    });
    return true;
}

bool CertificateRenewer::publish_txt_record(NameRecord record, const std::string& value) {
    if (acme_state_.settings().dns_command.empty()) {
        record.pause_order();
        store(record);
    } else if (record.txt != value) {
        record.txt = value;
        record.is_presented = false;
        store(record);
    } else if (!record.is_presented) {
        run_dns_command("present", value, [this, record](const CallEnd& end) mutable {
            if (end.result) {
                record.is_presented = true;
                store(record);
                return;
            }
            const std::string why = printable(end.result.error().message);
            fail_attempt(
                record, fmt::format("dns_command failed for {}: {}", name_, why), Failure::Ours
            );
        });
    } else if (!progress_.is_answer_seen) {
        call(
            RecordCheck{record_name(), value, acme_state_.settings().resolvers},
            [this](const CallEnd& end) {
                if (look_again() >= kRecordWithin || end.result) {
                    progress_.is_answer_seen = true;
                    progress_.next = {};
                }
            }
        );
    } else {
        return false;
    }
    return true;
}

// ---- the certificate

void CertificateRenewer::finalize(NameRecord record, const Authority& at) {
    const auto request = shared_.keys.signing_request(record.key, name_);
    if (!request) {
        record.key = shared_.keys.make_key();
        store(record);
        return;
    }
    const std::string payload = wire::write_json(Value::Map{{"csr", base64url_encode(*request)}});
    post(at, progress_.order->finalize, payload, [this, at](const CaResponse& response) {
        progress_.waiting_since = {};
        if (response.kind == CaResponse::Kind::Done) {
            on_order_response(at, response);
            // Bound the retries if the order stays in the ready state.
            if (progress_.order && progress_.order->status == "ready" &&
                ++progress_.failures >= kStepFailuresMax) {
                on_ca_rejection(
                    at, {"malformed", "the CA did not finalize the order"}, Failure::Order
                );
            }
        } else if (response.problem.type == "orderNotReady" &&
                   ++progress_.failures < kStepFailuresMax) {
            // An earlier leader has already finalized it.
            progress_.order.reset();
        } else {
            on_ca_rejection(at, response.problem, Failure::Order);
        }
    });
}

void CertificateRenewer::download(const NameRecord& record, const Authority& at) {
    post(at, progress_.order->certificate, "", [this, at, record](const CaResponse& response) {
        const std::string& chain = response.response.body;
        const auto facts = shared_.keys.read_certificate(chain);
        if (response.kind == CaResponse::Kind::Refused) {
            on_ca_rejection(at, response.problem, Failure::Stale);
        } else if (!facts || chain.size() > kChainBytesMax ||
                   std::ranges::count(facts->names, name_) == 0 ||
                   !shared_.keys.key_matches_certificate(chain, record.key)) {
            on_ca_rejection(
                at,
                {"malformed", "the CA did not return a valid certificate for this name and key"},
                Failure::Order
            );
        } else if (facts->not_after <= shared_.now) {
            on_ca_rejection(
                at, {"expired", "the issued certificate has already expired"}, Failure::Stale
            );
        } else if (acme_state_.obstacle(name_).empty()) {
            write(certificate_path(name_), certificate_items(chain, record.key));
        }
    });
}

// ---- waiting and failing

void CertificateRenewer::wait(const Authority& at, const request::Response& response) {
    const WallTime now = shared_.now;
    progress_.waiting_since = progress_.waiting_since.is_zero() ? now : progress_.waiting_since;
    const Duration waited = now - progress_.waiting_since;
    if (waited >= kPollFor && progress_.order && progress_.order->status == "pending") {
        // ZeroSSL leaves a failed challenge pending, so only a new order repeats it.
        on_ca_rejection(at, {"timeout", "the challenge was not validated in time"}, Failure::Order);
        return;
    }
    if (waited >= kPollFor) {
        fail_attempt(
            acme_state_.record(name_),
            fmt::format(
                "{} did not complete the order for {} within {}",
                at.name,
                name_,
                to_string(kPollFor)
            ),
            Failure::Ours
        );
        return;
    }
    const Duration asked = request::retry_after(header_of(response, "retry-after"), now);
    progress_.next =
        now + (asked > Duration{} ? std::min(asked, kPollFor)
                                  : std::clamp(waited / 2, kPollPauseMin, kPollPauseMax));
    shared_.has_come(progress_.next);
}

void CertificateRenewer::on_ca_rejection(
    const Authority& at, const Problem& problem, Failure failure
) {
    NameRecord record = acme_state_.record(name_);
    if (failure == Failure::Proof && !problem.rejects_name()) {
        // Validation would fail at the next CA too.
        const std::string text = fmt::format(
            "{} could not validate that this cluster controls {} ({})",
            at.name,
            name_,
            problem.text()
        );
        fail_attempt(std::move(record), text, failure);
        return;
    }
    const std::string text = fmt::format("{} rejected {} ({})", at.name, name_, problem.text());
    if (failure == Failure::Stale) {
        fail_attempt(std::move(record), text, failure);
        return;
    }
    record.refused.push_back(at.directory);
    if (std::ranges::all_of(acme_state_.settings().authorities, [&](const Authority& one) {
            return std::ranges::count(record.refused, one.directory) > 0;
        })) {
        record.refused.clear();
        fail_attempt(std::move(record), text, failure);
        return;
    }
    record.drop_order();
    record.settings = acme_state_.settings_digest();
    record.problem = fmt::format(
        "{}; trying {} instead", text, acme_state_.authority_for(record, shared_.now).name
    );
    store(record, [this, line = record.problem] { shared_.warn(line); });
}

void CertificateRenewer::on_name_limit(const Authority& at, const CaResponse& response) {
    NameRecord record = acme_state_.record(name_);
    const bool has_fallback =
        std::ranges::any_of(acme_state_.settings().authorities, [&](const Authority& one) {
            return one.directory != at.directory &&
                   std::ranges::count(record.refused, one.directory) == 0;
        });
    if (has_fallback && response.retry_after > AcmeClient::kLimitedMax) {
        on_ca_rejection(at, response.problem, Failure::Order);
        return;
    }
    if (record.order.empty() && progress_.is_unordered && !record.ordered_at.empty()) {
        // No order was created, so waiting names must not use up the cluster's own limit.
        record.ordered_at.pop_back();
        record.drop_order();
    }
    record.pause_order();
    record.refused.clear();
    record.next_attempt = shared_.now + response.retry_after;
    record.settings = acme_state_.settings_digest();
    record.problem = fmt::format(
        "{} will not accept an order for {} before {} ({}).",
        at.name,
        name_,
        minute_text(record.next_attempt),
        response.problem.text()
    );
    store(record, [this, line = record.problem] { shared_.warn(line); });
}

void CertificateRenewer::fail_attempt(NameRecord record, std::string problem, Failure failure) {
    const auto failed = static_cast<std::size_t>(std::max<std::int64_t>(record.attempts++, 0));
    const bool is_free = failure == Failure::Stale && failed == 0;
    record.next_attempt =
        shared_.now +
        (is_free ? Duration{} : kAttemptPauses[std::min(failed, kAttemptPauses.size() - 1)]);
    record.settings = acme_state_.settings_digest();
    if (failure == Failure::Proof) {
        note_time(record.failed_at, shared_.now);
        record.failed_challenge = record.challenge;
    }
    if (failure == Failure::Ours) {
        record.pause_order();
    } else {
        record.drop_order();
    }
    const std::string line =
        fmt::format("{}; the next attempt is on {} UTC", problem, minute_text(record.next_attempt));
    // A DNS problem is more informative than the validation failure, so keep it.
    if (failure != Failure::Proof || record.wrong_since.is_zero()) {
        record.problem = std::move(problem);
    }
    store(record, [this, line] { shared_.warn(line); });
}

}  // namespace nl::acme
