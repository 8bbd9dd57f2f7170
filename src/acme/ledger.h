#pragma once
// All that orders are decided by, as the replicated state has it: settings, account, records,
// certificates, published names and publishing nodes. And what follows from it: which names need a
// certificate, from whom, and what holds them up. It has no memory of its own, so that a new leader
// finds the same. Pure.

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

/// What the services of one namespace say of a host.
struct Claim {
    /// One has a healthy instance, so that nodes publish the host.
    bool is_served{false};
    /// All belong to jobs that end by themselves.
    bool is_preview{true};

    friend bool operator==(const Claim&, const Claim&) = default;
};
/// By host, and namespace.
using Claims = Map<Map<Claim>>;

struct StoredCertificate {
    CertificateFacts facts{};
    bool is_managed{false};
    /// Only of a managed one.
    std::string key{};
};

/// Why no order begins before a time.
struct Hold {
    WallTime until{};
    /// "" where the record's own says it.
    std::string problem{};
};

class Ledger {
public:
    // Ours, below those of Let's Encrypt.
    static constexpr std::size_t kUnderWayMax = 4;
    static constexpr std::size_t kOrdersMax = 100;
    static constexpr Duration kOrdersWithin = hours(3) + minutes(1);
    static constexpr std::size_t kFailedProofsAnHourMax = 4;
    static constexpr std::size_t kCertificatesAWeekMax = 4;
    static constexpr std::size_t kPreviewsAWeekMax = 20;
    /// A name that has been gone so long is not renewed.
    static constexpr Duration kGoneMax = kWeek;

    struct Wanted {
        bool is_served{false};
        bool is_preview{true};
        /// A node lets one of its namespaces publish it.
        bool is_allowed{false};
    };

    /// `keys` outlives it.
    explicit Ledger(Keys& keys) : keys_(&keys) {}

    // Changes; settle() follows them before anything is asked.
    /// Any variable that begins with kSettingsPath or kCertificatesPrefix.
    void set_variable(const std::string& path, Index index, const StringMap& items);
    void erase_variable(const std::string& path);
    void set_claims(Claims claims) { claims_ = std::move(claims); }
    void set_publishers(std::vector<Publisher> all) { publishers_ = std::move(all); }
    void settle();

    // What is stored.
    const Map<Index>& indexes() const { return indexes_; }
    /// Zero where there is no such variable.
    Index index_of(std::string_view path) const;
    const Settings& settings() const { return settings_; }
    const std::string& settings_digest() const { return settings_digest_; }
    const Account& account() const { return account_; }
    /// Of the account's key; null and "" without one.
    const Value& account_web_key() const { return web_key_; }
    const std::string& thumbprint() const { return thumbprint_; }
    /// Nothing where the variable is missing or the user's.
    const std::optional<Answers>& answers() const { return answers_; }
    const Claims& claims() const { return claims_; }
    const Map<NameRecord>& records() const { return records_; }
    /// An empty one for a name without.
    NameRecord record(const std::string& name) const;
    /// The managed one; null if there is none.
    const StoredCertificate* certificate(const std::string& name) const;
    const Authority* authority_at(std::string_view directory) const;

    // What follows.
    /// Published names that can be ordered, and the wildcard of the domain.
    const Map<Wanted>& wanted() const { return wanted_; }
    /// When the user's certificate for the name ends; zero if none is in the way of an order.
    WallTime own_until(const std::string& name, WallTime now) const;
    /// The managed wildcard that covers the name or is about to; "" for none.
    std::string covering(const std::string& name, WallTime now) const;
    /// Whether it is published and no other certificate covers it.
    bool is_needed(const std::string& name, WallTime now) const;
    /// Also for a while after it has gone.
    bool is_kept_valid(const NameRecord& record, WallTime now) const;
    /// Zero: it has no certificate, or is to get one now.
    WallTime due_at(const NameRecord& record) const;
    /// What only an operator can change; "" if there is nothing.
    std::string obstacle(const std::string& name) const;
    /// Kinds of challenges that can be answered for it, the preferred one first.
    std::vector<std::string> challenges(const NameRecord& record) const;
    std::string publishers_addresses() const;

    /// Until when an authority is not to be asked.
    WallTime paused_until(std::string_view directory) const;
    /// Who is asked next for the name. Only with settings that are on.
    const Authority& authority_for(const NameRecord& record, WallTime now) const;
    Hold pause_of(const Authority& authority, const std::string& name) const;
    /// The latest of its waiting time, the limits and the authority's pause.
    Hold hold(const NameRecord& record, WallTime now) const;
    std::size_t under_way() const { return under_way_; }

private:
    /// Times that count against a limit, sorted, and those that are about to.
    struct Counted {
        std::vector<WallTime> times{};
        std::size_t coming{0};

        WallTime free_at(std::size_t limit, Duration within) const;
    };

    void settle_wanted();
    bool is_users(std::string_view path) const;

    Keys* keys_;
    Map<Index> indexes_;
    Settings settings_;
    std::string settings_digest_;
    Account account_;
    Value web_key_;
    std::string thumbprint_;
    std::optional<Answers> answers_;
    Map<NameRecord> records_;
    /// By path.
    Map<StoredCertificate> certificates_;
    Claims claims_;
    std::vector<Publisher> publishers_;

    // Made by settle().
    Map<Wanted> wanted_;
    /// Names of the users' certificates, and their ends.
    Map<WallTime> own_;
    std::set<std::int64_t> http_ports_;
    std::set<std::int64_t> https_ports_;
    Counted orders_;
    Counted previews_;
    std::size_t under_way_{0};
};

/// Where the authority suggests nothing: when a third of the life is left, half of it below 10
/// days, and a little earlier or later by the name.
WallTime usual_renewal(const std::string& name, const CertificateFacts& facts);

}  // namespace nl::acme
