#pragma once
// A pure view of the replicated state for ACME: settings, account, records, certificates, published
// names and publishing nodes. It derives which names need a certificate, from which CA, and what
// blocks them. It has no other state, so a new leader reaches the same decisions.

#include "acme/keys.h"
#include "acme/publishers.h"
#include "acme/records.h"
#include "acme/settings.h"
#include "acme/variables.h"
#include "base/strong.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::acme {

/// One namespace's use of a host name.
struct Claim {
    /// A service has a healthy instance, so nodes publish the host.
    bool is_served{false};
    /// All the services belong to jobs that expire automatically.
    bool is_preview{true};

    friend bool operator==(const Claim&, const Claim&) = default;
};
/// The claims on host names, keyed by host and then by namespace.
using Claims = Map<Map<Claim>>;

struct StoredCertificate {
    CertificateFacts facts{};
    bool is_managed{false};
    /// The private key, for managed certificates only.
    std::string key{};
};

/// The earliest time at which an order may start, and the reason.
struct Backoff {
    WallTime until{};
    /// The reason for the delay. Empty if the record's error already explains it.
    std::string problem{};
};

class AcmeState {
public:
    // Self-imposed limits, below those of Let's Encrypt.
    static constexpr std::size_t kActiveOrdersMax = 4;
    static constexpr std::size_t kOrdersMax = 100;
    static constexpr Duration kOrdersWithin = hours(3) + minutes(1);
    static constexpr std::size_t kFailedValidationsPerHourMax = 4;
    static constexpr std::size_t kCertificatesAWeekMax = 4;
    static constexpr std::size_t kPreviewsAWeekMax = 20;
    /// A name that is unpublished for this long is not renewed.
    static constexpr Duration kUnpublishedMax = kWeek;

    struct Wanted {
        bool is_served{false};
        bool is_preview{true};
        /// Whether some node allows one of the namespaces that claim this name to publish it.
        bool is_allowed{false};
    };

    /// Creates an empty ACME state. `keys` must outlive it.
    explicit AcmeState(Keys& keys) : keys_(&keys) {}

    // Mutators. Call settle() after them and before any query.
    /// Loads a variable whose path starts with kSettingsPath or kCertificatesPrefix.
    void set_variable(const std::string& path, Index index, const StringMap& items);
    void erase_variable(const std::string& path);
    void set_claims(Claims claims) { claims_ = std::move(claims); }
    void set_publishers(std::vector<Publisher> all) { publishers_ = std::move(all); }
    void settle();

    // Stored data.
    const Map<Index>& indexes() const { return indexes_; }
    /// Returns the variable's modify index, or zero if it does not exist.
    Index index_of(std::string_view path) const;
    const Settings& settings() const { return settings_; }
    /// Says why the stored settings cannot be used, or is "". Nothing may be done with them then.
    const std::string& settings_problem() const { return settings_problem_; }
    const std::string& settings_digest() const { return settings_digest_; }
    const Account& account() const { return account_; }
    /// The account key's JWK and thumbprint, or null and "" without a key.
    const Value& account_web_key() const { return web_key_; }
    const std::string& thumbprint() const { return thumbprint_; }
    /// Returns the challenge responses, or nullopt if the variable is missing or user-managed.
    const std::optional<Answers>& answers() const { return answers_; }
    const Claims& claims() const { return claims_; }
    const Map<NameRecord>& records() const { return records_; }
    /// Returns the name's record, or an empty one.
    NameRecord record(const std::string& name) const;
    /// Returns the name's managed certificate, or null.
    const StoredCertificate* certificate(const std::string& name) const;
    const Authority* authority_at(std::string_view directory) const;

    // Derived data.
    /// Published names that can be ordered, and the wildcard of the domain.
    const Map<Wanted>& wanted() const { return wanted_; }
    /// Returns the expiry of a user-supplied certificate that prevents an order, or zero.
    WallTime user_certificate_expiry(const std::string& name, WallTime now) const;
    /// The managed wildcard that covers the name or is about to; "" for none.
    std::string covering(const std::string& name, WallTime now) const;
    /// Returns true if the name is published and no other certificate covers it.
    bool is_needed(const std::string& name, WallTime now) const;
    /// Like is_needed(), but stays true for a while after the name is unpublished.
    bool is_kept_valid(const NameRecord& record, WallTime now) const;
    /// Returns the renewal time, or zero if a certificate is needed now.
    WallTime due_at(const NameRecord& record) const;
    /// Returns a problem that an operator must fix before an order, or "".
    std::string obstacle(const std::string& name) const;
    /// Returns the usable challenge types in order of preference.
    std::vector<std::string> challenges(const NameRecord& record) const;
    std::string publishers_addresses() const;

    /// Returns the end of a CA's backoff.
    WallTime paused_until(std::string_view directory) const;
    /// Returns the CA to try next. Requires that ordering is enabled.
    const Authority& authority_for(const NameRecord& record, WallTime now) const;
    Backoff pause_of(const Authority& authority, const std::string& name) const;
    /// Returns the latest of the name's backoff, the rate limits and the CA's backoff.
    Backoff hold(const NameRecord& record, WallTime now) const;
    std::size_t under_way() const { return in_flight_; }

private:
    /// Sorted event times that count against a limit, and the number of pending events.
    struct Counted {
        std::vector<WallTime> times{};
        std::size_t coming{0};

        WallTime free_at(std::size_t limit, Duration within) const;
    };

    void settle_wanted();
    bool is_user_managed(std::string_view path) const;

    Keys* keys_;
    Map<Index> indexes_;
    Settings settings_;
    std::string settings_problem_;
    std::string settings_digest_;
    Account account_;
    Value web_key_;
    std::string thumbprint_;
    std::optional<Answers> answers_;
    Map<NameRecord> records_;
    /// The stored certificates, keyed by variable path.
    Map<StoredCertificate> certificates_;
    Claims claims_;
    std::vector<Publisher> publishers_;

    // Computed by settle().
    Map<Wanted> wanted_;
    /// The expiry of user-supplied certificates, by name.
    Map<WallTime> own_;
    std::set<std::int64_t> http_ports_;
    std::set<std::int64_t> https_ports_;
    Counted orders_;
    Counted previews_;
    std::size_t in_flight_{0};
};

/// Returns the default renewal time, with per-name jitter: when a third of the lifetime remains, or
/// half for lifetimes under 10 days.
WallTime default_renewal_time(const std::string& name, const CertificateFacts& facts);

}  // namespace nl::acme
