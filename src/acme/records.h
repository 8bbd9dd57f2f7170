#pragma once
// What one leader leaves to the next: the account, and how far each name has come. Each field is an
// item of a variable under its own name; empty ones are left out. Pure.

#include "base/fields.h"
#include "base/time.h"
#include "base/value.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::acme {

/// The account at one authority, and whether that may be asked.
struct Standing {
    /// Addresses of the account and of its list of orders, which not every authority has.
    std::string account{};
    std::string orders{};
    /// As the authority was told.
    std::string email{};
    WallTime paused_until{};
    /// Meanwhile the next authority is asked.
    bool is_passed_over{};
    /// What the authority called it where it asked for the pause; else `problem` says why, and
    /// other settings than these (Ledger::settings_digest) end the pause.
    std::string limit{};
    std::string problem{};
    std::string settings{};
    WallTime away_since{};

    NL_FIELDS(
        Standing,
        (1, account),
        (2, orders),
        (3, email),
        (4, paused_until),
        (5, is_passed_over),
        (6, limit),
        (7, problem),
        (8, settings),
        (9, away_since)
    )
};

struct Account {
    /// PEM. One for all authorities, so that nodes have one answer to a challenge.
    std::string key{};
    /// By directory.
    Map<Standing> standings{};
};

struct NameRecord {
    std::string name{};
    bool is_preview{};
    /// Since when it needs no certificate of its own.
    WallTime gone_since{};

    // The order. One that failed on this side is kept, and goes on with the next attempt.
    bool is_under_way{};
    std::string directory{};
    /// A newOrder may have been sent from then on, whose answer is not known.
    WallTime asked_at{};
    std::string order{};
    /// "http", "tls" or "dns".
    std::string challenge{};
    /// What nodes answer to TLS-ALPN-01.
    std::string digest{};
    /// The record's value for DNS-01, until it has been cleaned up.
    std::string txt{};
    bool is_presented{};
    /// PEM, of the certificate to come.
    std::string key{};

    // What went wrong since the last certificate.
    std::int64_t attempts{};
    WallTime next_attempt{};
    std::string problem{};
    /// Since when the name does not lead to this cluster.
    WallTime wrong_since{};
    std::string failed_challenge{};
    /// Directories of the authorities that do not give it a certificate.
    std::vector<std::string> refused{};
    /// Ledger::settings_digest at the last failure.
    std::string settings{};

    // For the limits: the last week's.
    std::vector<WallTime> ordered_at{};
    std::vector<WallTime> failed_at{};
    std::vector<WallTime> issued_at{};

    // The certificate and its renewal.
    /// CertificateFacts::id of the one that all this is about.
    std::string certificate{};
    std::string last_order{};
    std::string issuer{};
    std::string issuer_directory{};
    WallTime renew_at{};
    /// An operator wants another one now.
    bool is_requested{};
    /// As the authority suggested it, and when that is asked for again.
    std::vector<WallTime> window{};
    WallTime next_window_at{};
    WallTime warned_at{};

    bool has_order() const { return !order.empty() || !asked_at.is_zero(); }
    /// Sets the order aside, or forgets it.
    void pause_order();
    void drop_order();

    NL_FIELDS(
        NameRecord,
        (1, name),
        (2, is_preview),
        (3, gone_since),
        (4, is_under_way),
        (5, directory),
        (6, asked_at),
        (7, order),
        (8, challenge),
        (9, digest),
        (10, txt),
        (11, is_presented),
        (12, key),
        (13, attempts),
        (14, next_attempt),
        (15, problem),
        (16, wrong_since),
        (17, failed_challenge),
        (18, refused),
        (19, settings),
        (20, ordered_at),
        (21, failed_at),
        (22, issued_at),
        (23, certificate),
        (24, last_order),
        (25, issuer),
        (26, issuer_directory),
        (27, renew_at),
        (28, is_requested),
        (29, window),
        (30, next_window_at),
        (31, warned_at)
    )
};

inline constexpr Duration kWeek = hours(7 * 24);
/// Adds the time, and forgets what is older than a week or more than the limits need.
void note_time(std::vector<WallTime>& times, WallTime now);

StringMap items_of(const Account& account);
StringMap items_of(const NameRecord& record);
Account read_account(const StringMap& items);
NameRecord read_record(const StringMap& items);

}  // namespace nl::acme
