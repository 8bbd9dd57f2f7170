#pragma once
// Monitors the expiry of this agent's certificates and CAs, with gauges and a daily warning. Not
// thread-safe.

#include "api/metrics.h"
#include "base/time.h"
#include "server/verdicts/condition.h"

#include <string>
#include <vector>

namespace nl::agent {

class TlsExpiry {
public:
    /// How long before expiry the warnings start, and their interval.
    static constexpr Duration kWarnBefore = hours(24 * 30);
    static constexpr Duration kWarnEvery = hours(24);

    /// Replaces the monitored files. Empty paths are skipped, as are unreadable files, which are
    /// reported where they are used.
    void watch(
        const std::vector<std::string>& certificates, const std::vector<std::string>& authorities
    );

    /// Marks the certificates as automatically renewed, so only long-overdue renewals are reported.
    void expect_renewals() { is_renewed_ = true; }

    /// Adds Nomad's gauges: the seconds until the earliest expiry of each kind, negative once
    /// expired.
    void add_gauges(api::Metrics& to, WallTime now) const;
    /// Returns one condition per expired or expiring certificate.
    std::vector<server::Condition> conditions(WallTime now) const;
    /// Returns one message per expired or expiring certificate.
    std::vector<std::string> problems(WallTime now) const;
    /// Like problems(), but at most once per kWarnEvery.
    std::vector<std::string> warnings(WallTime now);

private:
    struct Watched {
        std::string file;
        std::string name;
        WallTime ends;
        bool is_authority{false};
        Duration lifetime;
    };
    std::vector<Watched> watched_;
    WallTime warned_;
    bool is_renewed_{false};
};

}  // namespace nl::agent
