#include "acme/orders.h"

#include "acme/text.h"

#include <algorithm>
#include <utility>

namespace nl::acme {
namespace {

/// The maximum number of digests for pre-order checks. Digests of orders do not count.
constexpr std::size_t kCheckDigestsMax = 256;
/// Wake periodically, because certificates expire without a state change.
constexpr Duration kWakeIntervalMax = minutes(10);

}  // namespace

Orders::Orders(const AcmeState& acme_state, Keys& keys, Rng rng)
    : shared_{acme_state, keys, rng}, acme_client_(shared_) {}

CertificateRenewer& Orders::renewer_for(const std::string& name) {
    return names_.try_emplace(name, name, shared_, acme_client_).first->second;
}

Effects Orders::advance(WallTime now) {
    shared_.now = now;
    const AcmeState& acme_state = shared_.acme_state;
    // Without its domain, a name would count as unpublished, and lose its certificate.
    if (!acme_state.settings_problem().empty()) {
        return {};
    }
    if (acme_state.index_of(kSettingsPath) != Index{}) {
        for (const auto& [name, wanted] : acme_state.wanted()) {
            renewer_for(name);
        }
        for (const auto& [name, record] : acme_state.records()) {
            renewer_for(name);
        }
        shared_.has_come(now + kWakeIntervalMax);
    }
    std::erase_if(names_, [&](const auto& one) {
        return one.second.is_idle() && !acme_state.wanted().contains(one.first) &&
               !acme_state.records().contains(one.first);
    });
    for (auto& [name, care] : names_) {
        care.advance();
    }
    acme_client_.advance();
    store_challenge_responses();
    complete_due_tickets();
    return std::exchange(shared_.effects, {});
}

void Orders::ended(std::uint64_t call, const CallEnd& end, WallTime now) {
    shared_.now = now;
    auto under_way = shared_.calls.extract(call);
    NL_ASSERT(!under_way.empty());
    under_way.mapped()(end);
}

void Orders::store_challenge_responses() {
    const AcmeState& acme_state = shared_.acme_state;
    std::optional<Answers> answers;
    if (acme_state.settings().is_on && !acme_state.thumbprint().empty()) {
        answers = {.thumbprint = acme_state.thumbprint()};
        for (const auto& [name, care] : names_) {
            std::string digest = care.digest();
            if (!digest.empty() && (answers->digests.size() < kCheckDigestsMax ||
                                    acme_state.record(name).is_under_way)) {
                answers->digests.emplace(name, std::move(digest));
            }
        }
    }
    const bool is_user_managed =
        !acme_state.answers() && acme_state.index_of(kChallengeResponsesPath) != Index{};
    if (is_writing_answers_ || is_user_managed || answers == acme_state.answers() ||
        !shared_.has_come(next_write_)) {
        return;
    }
    is_writing_answers_ = true;
    const auto then = [this](const CallEnd& end) {
        is_writing_answers_ = false;
        if (end.result) {
            failed_writes_ = 0;
            return;
        }
        shared_.warn(fmt::format(
            "failed to write variable {}: {}", kChallengeResponsesPath, end.result.error().message
        ));
        next_write_ = shared_.now + write_pause(failed_writes_++);
    };
    shared_.write(
        std::string(kChallengeResponsesPath),
        answers ? std::optional(items_of(*answers)) : std::nullopt,
        then
    );
}

// ---- for operators

Result<void> Orders::check_renewal(const std::string& name, bool force) const {
    const AcmeState& acme_state = shared_.acme_state;
    const NameRecord record = acme_state.record(name);
    if (!acme_state.user_certificate_expiry(name, shared_.now).is_zero()) {
        return fail(
            ErrorCode::InvalidArgument,
            "{} has a user-supplied certificate, which is never replaced automatically",
            name
        );
    }
    if (!acme_state.is_kept_valid(record, shared_.now)) {
        return fail(
            ErrorCode::NotFound,
            "{} is not published by any service, or is not eligible for a certificate",
            printable(name)
        );
    }
    if (const std::string obstacle = acme_state.obstacle(name); !obstacle.empty()) {
        return fail(ErrorCode::InvalidArgument, "{}", obstacle);
    }
    const auto issued = std::ranges::count_if(record.issued_at, [this](WallTime time) {
        return shared_.now - time < kWeek;
    });
    if (!force && std::cmp_greater_equal(issued, kRenewalsWithoutForce)) {
        return fail(
            ErrorCode::Conflict,
            "{} has had {} certificates in 7 days, and Let's Encrypt allows 5 per name",
            name,
            issued
        );
    }
    return {};
}

void Orders::renew(std::uint64_t ticket, const std::string& name, bool force, WallTime now) {
    shared_.now = now;
    const std::string wildcard = shared_.acme_state.covering(name, now);
    const std::string& ordered =
        wildcard.empty() || !shared_.acme_state.wanted().contains(name) ? name : wildcard;
    if (auto allowed = check_renewal(ordered, force); !allowed) {
        shared_.effects.replies.push_back({ticket, std::move(allowed)});
        return;
    }
    renewer_for(ordered).renew(ticket);
}

void Orders::renew_due(std::uint64_t ticket, WallTime now) {
    if (!shared_.acme_state.settings().is_on) {
        shared_.effects.replies.push_back(
            {ticket, fail(ErrorCode::InvalidArgument, "{}", shared_.acme_state.obstacle(""))}
        );
        return;
    }
    for (const auto& [name, record] : shared_.acme_state.records()) {
        renewer_for(name).refresh_window();
    }
    due_.emplace_back(ticket, now + kDueWithin);
}

void Orders::complete_due_tickets() {
    if (due_.empty()) {
        return;
    }
    const auto left = std::ranges::count_if(names_, [](const auto& one) {
        return one.second.waits_for_window();
    });
    std::erase_if(due_, [&](const auto& one) {
        if (left == 0) {
            shared_.effects.replies.push_back({one.first, {}});
        } else if (shared_.has_come(one.second)) {
            shared_.effects.replies.push_back(
                {one.first,
                 fail(
                     ErrorCode::Timeout,
                     "timed out waiting for the CAs' renewal information for {} of the names; the "
                     "requests continue in the background",
                     left
                 )}
            );
        } else {
            return false;
        }
        return true;
    });
}

}  // namespace nl::acme
